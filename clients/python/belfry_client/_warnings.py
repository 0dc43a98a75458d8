"""Logs the warnings that the server sends in `Belfry-Warning` headers."""

import logging
import re
import threading

import httpx

# One member of the header's list (RFC 8941). Its message may contain commas and escaped quotes.
WARNING = re.compile(r'(\w+); *message="((?:[^"\\]|\\.)*)"')

logger = logging.getLogger("belfry_client")
# Shared by all clients, because some applications create one for each request.
_logged_codes: set[str] = set()
_lock = threading.Lock()


def log_warnings(headers: httpx.Headers) -> None:
    for code, message in WARNING.findall(headers.get("belfry-warning", "")):
        with _lock:
            if code in _logged_codes:
                continue
            _logged_codes.add(code)
        logger.warning("Belfry warning %s: %s", code, re.sub(r"\\(.)", r"\1", message))
