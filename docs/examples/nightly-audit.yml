# Copy this to .github/workflows/. The repository variable BLACKSTART is what pip installs: a git URL or a wheel's URL.
# The repository has a Compose file, the journey orders.yaml, and accepted.txt, which may be empty.
name: Nightly audit
on:
  workflow_dispatch:
  schedule:
    - cron: "43 2 * * *"
permissions:
  contents: read
jobs:
  audit:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-python@v6
        with:
          python-version: "3.12"
      - run: pip install "blackstart[audit] @ $BLACKSTART"
        env:
          BLACKSTART: ${{ vars.BLACKSTART }}
      # The audit builds and starts its own copy of the project. Its budget leaves time for the report.
      - run: blackstart audit --journey orders.yaml --accept accepted.txt --budget 40m
      - name: Summary
        if: always() && hashFiles('runs/*/summary.md') != ''
        run: cat runs/*/summary.md >> "$GITHUB_STEP_SUMMARY"
      - name: Reports and JUnit results
        if: always()
        uses: actions/upload-artifact@v5
        with:
          name: audit
          path: |
            runs/**/report.html
            runs/*/junit.xml
            runs/*/audit.json
