# Copy this to .github/workflows/. The repository variable BLACKSTART is what pip installs: a wheel or a git URL.
name: Game day
on:
  workflow_dispatch:
  schedule:
    - cron: "17 3 * * 1-5"
permissions:
  contents: read
jobs:
  game-day:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-python@v6
        with:
          python-version: "3.12"
      - run: pip install "$BLACKSTART"
        env:
          BLACKSTART: ${{ vars.BLACKSTART }}
      # For your own system: start it, then run PLAYBOOK --targets FILE.
      - run: blackstart run az-power-off --runtime docker --no-human
      - name: Summary
        if: always() && hashFiles('runs/*/verdict.json') != ''
        run: blackstart report latest --markdown >> "$GITHUB_STEP_SUMMARY"
      - name: Report and JUnit results
        if: always()
        uses: actions/upload-artifact@v5
        with:
          name: game-day
          path: |
            runs/*/report.html
            runs/*/junit.xml
            runs/*/verdict.json
