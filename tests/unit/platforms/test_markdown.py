from markdown_it import MarkdownIt

from reports.render.markdown import markdown
from reports.rundir import CheckResult, Verdict


def test_what_users_wrote_stays_text():
    text = "# a | <b>b</b>\n\n![c](d) `e` *f* &amp; \\"
    verdict = Verdict(
        verdict="failed",
        title=text,
        why=[text, f"also {text}"],
        checks=[CheckResult(name="n", result="failed", why=text)],
    )
    html = MarkdownIt().enable("table").render(markdown(verdict))
    assert html.count("# a | &lt;b&gt;b&lt;/b&gt;  ![c](d) `e` *f* &amp;amp; \\<") == 4
    assert (html.count("<table>"), html.count("<td>")) == (1, 3)
