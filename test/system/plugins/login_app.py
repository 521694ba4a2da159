"""A WSGI application with a login that needs three cookies: login_app.py PORT."""

import http.cookies
import secrets
import socketserver
import sys
import urllib.parse
from wsgiref import simple_server

FORM = """<form method=post action=/login><input type=hidden name=csrf value={}>
<input type=password name=password autofocus aria-label=Password><button>Log in</button></form>"""
CSRF, SESSION = secrets.token_hex(), secrets.token_hex()


def cookie(name, value):
    return "Set-Cookie", f"{name}={value}; Secure; HttpOnly; Path=/"


def answer(request):
    cookies = {name: each.value for name, each in http.cookies.SimpleCookie(request.get("HTTP_COOKIE", "")).items()}
    if request["REQUEST_METHOD"] == "POST":
        form = dict(urllib.parse.parse_qsl(request["wsgi.input"].read(int(request["CONTENT_LENGTH"])).decode()))
        if (cookies.get("csrf"), form.get("csrf"), form.get("password")) != (CSRF, CSRF, "winter"):
            return "403 Forbidden", [], f"Login failed with the cookies {request.get('HTTP_COOKIE')}"
        return "303 See Other", [cookie("session", SESSION), ("Location", "/")], ""
    if cookies.get("session") == SESSION:
        return "200 OK", [], "Logged in with " + ", ".join(sorted(cookies))
    return "200 OK", [cookie("theme", "dark"), cookie("csrf", CSRF)], FORM.format(CSRF)


def application(request, start_response):
    status, headers, page = answer(request)
    start_response(status, [("Content-Type", "text/html"), *headers])
    return [page.encode()]


class Server(socketserver.ThreadingMixIn, simple_server.WSGIServer):
    daemon_threads = True


if __name__ == "__main__":
    simple_server.make_server("", int(sys.argv[1]), application, Server).serve_forever()
