"""The formats of access logs. The first samples have the form in which real servers wrote them."""

from __future__ import annotations

import json
import random

import pytest

from canaries.sources.access_log.lines import NO_REQUEST, Entry, lines_of, parse

AT = 1799080376
TIME = "04/Jan/2027:16:32:56 +0000"
COMMON = f'192.0.2.7 - - [{TIME}] "GET /cart?a=1 HTTP/1.1" 499 0'
COMBINED = f'{COMMON} "-" "curl/7.88 0.5"'
CADDY = (
    '{"level":"info","ts":1799080376.8283837,"logger":"http.log.access.log0","msg":"handled request","request":'
    '{"remote_ip":"127.0.0.1","remote_port":"56012","proto":"HTTP/1.1","method":"GET","host":"127.0.0.1:45605",'
    '"uri":"/slow","headers":{"Accept":["*/*"],"User-Agent":["curl"]}},"user_id":"","duration":1.2017,"size":0,'
    '"status":0,"resp_headers":{"Server":["Caddy"]}}'
)
SAMPLES: dict[str, Entry] = {
    CADDY: (AT, "GET", "/slow", 0, "curl", 1.2017),
    rf'shop.example:80 127.0.0.1 - - [{TIME}] "GET /cart HTTP/1.1" 404 397 "-" "x \"q\" \xc3\xa9" 419': (
        (AT, "GET", "/cart", 404, r"x %22q%22 \xc3\xa9", 0.000419)
    ),
    rf'127.0.0.1 - - [{TIME}] "\x16\x03\x01\x02" 400 448 "-" "-"': (AT, r"\x16\x03\x01\x02", "", 400, "-", None),
    rf'{{ "time":"[{TIME}]", "request":"/cart", "method":"GET", "status":"404", "userAgent":"\"q\" \xc3" }}': (
        (AT, "GET", "/cart", 404, '"q" %xc3', None)
    ),
    COMMON: (AT, "GET", "/cart?a=1", 499, "", None),
    f'2001:db8::1 - "" [{TIME}] "-" 408 -': (AT, "-", "", 408, "", None),
    r'::1 - a [b] c [04/Jan/2027:11:32:56 -0500] "PUT /a\\" 200 1 "\" 500 \\" "b"': (
        AT,
        "PUT",
        "/a%5C",
        200,
        "b",
        None,
    ),
    '{"msec":"1799080376.5","request":"PUT /a HTTP/2.0","uri":"/index.php","status":"000","request_time":"0.5"}': (
        (AT, "PUT", "/a", 0, None, 0.5)
    ),
    '{"request":"","status":400}': (None, "", "", 400, None, None),
}


@pytest.mark.parametrize("line", SAMPLES)
def test_a_line_gives_its_request(line: str) -> None:
    assert parse(line, timed=True) == SAMPLES[line]


@pytest.mark.parametrize(
    ("line", "took_s"),
    [
        (COMBINED, None),
        (f'{COMBINED} "192.0.2.1, 192.0.2.2"', None),
        (f'{COMBINED} "2.75"', None),
        (f"{COMBINED} 192.0.2.1", None),
        (f"{COMBINED} 512 1024", None),
        (f'{COMBINED} "-" 0.123 0.100', 0.123),
        (f'{COMBINED} "0.123"', 0.123),
        (f'{COMBINED} urt="0.100" rt=0.123', 0.123),
        (f'{COMBINED} request_time="0.123"', 0.123),
        (f"{COMBINED} 123000", 0.123),
        (f"{COMMON} 0.123", 0.123),
    ],
)
def test_the_request_time_is_found_among_further_fields(line: str, took_s: float | None) -> None:
    entry = parse(line)
    assert entry is not None
    assert entry[-1] == took_s


@pytest.mark.parametrize(
    "time",
    [
        {"time_iso8601": "2027-01-04T17:32:56+01:00"},
        {"time_local": TIME},
        {"@timestamp": "2027-01-04T16:32:56.123456789Z"},
        {"timestamp": AT * 1000 + 5},
    ],
)
@pytest.mark.parametrize("path", ["request_uri", "uri", "path"])
def test_json_fields_have_several_names(time: dict[str, object], path: str) -> None:
    line = json.dumps({**time, path: "/a", "request_method": "GET", "status": 200, "http_user_agent": "b"})
    assert parse(line) == (AT, "GET", "/a", 200, "b", None)


def test_caddys_other_entries_are_neither_requests_nor_junk() -> None:
    assert parse('{"level":"info","ts":1799080378.58,"msg":"shutdown complete"}') is NO_REQUEST
    assert parse(CADDY.replace("log.access", "log.error")) is NO_REQUEST


@pytest.mark.parametrize(
    "line",
    [
        '2027/01/04 16:32:56 [error] 7#7: *1 open() "/srv/a" failed, request: "GET /a HTTP/1.1"',
        COMMON.replace("499", "4990"),
        COMMON.replace("Jan", "Foo"),
        '{"code":200,"where":"/a"}',
        '{"a":' * 5000,
        CADDY[:-1],
        " ",
    ],
    ids=range(7),
)
def test_junk_is_no_request(line: str) -> None:
    assert parse(line) is None


def test_a_bom_crlf_nuls_and_invalid_utf8_do_no_harm() -> None:
    chunk = b"\xef\xbb\xbf" + CADDY.encode().replace(b"curl", b"\xff\x85") + b"\r\n\r\n\0\0" + CADDY.encode() + b"\n"
    assert [parse(line) for line in lines_of(chunk)] == [(AT, "GET", "/slow", 0, "\xff\x85", 1.2017), SAMPLES[CADDY]]


def test_a_damaged_line_is_junk_or_has_a_status() -> None:
    rng = random.Random(1)
    for _ in range(5000):
        line = bytearray(rng.choice(list(SAMPLES)).encode())
        for _ in range(rng.randint(1, 3)):
            line[rng.randrange(len(line))] = rng.choice(b'"\\[]{} 09e.-\xb2\xff\t')
        entry = parse(lines_of(bytes(line))[0], timed=True)
        assert entry is None or entry is NO_REQUEST or 0 <= entry[3] < 1000
