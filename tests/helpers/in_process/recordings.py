"""The entries of HAR files."""

import json

HOST = "https://shop.invalid"


def entry(method, url, status=200, *, sends=None, text=None, body="", headers=None, answers=None):
    request = {"method": method, "url": url if "://" in url else HOST + url, "headers": pairs(headers)}
    if isinstance(sends, str):
        request["postData"] = {"mimeType": "application/x-www-form-urlencoded", "text": sends}
    elif text:
        request["postData"] = {"mimeType": "text/plain", "text": text}
    elif sends:
        request["postData"] = {"mimeType": "application/json", "text": json.dumps(sends)}
    content = {"mimeType": "text/html", "text": body}
    if not isinstance(body, str):
        content = {"mimeType": "application/json", "text": json.dumps(body)}
    return {"request": request, "response": {"status": status, "headers": pairs(answers), "content": content}}


def pairs(headers):
    return [{"name": name, "value": value} for name, value in (headers or {}).items()]
