"""Files for the `attachments` of a notification or a trigger."""

from base64 import b64encode

from .params import Attachment


def attachment(filename: str, content_type: str, content: bytes | str) -> Attachment:
    """Encodes a file. Text is sent as UTF-8."""
    data = content.encode() if isinstance(content, str) else content
    return {"filename": filename, "content_type": content_type, "base64": b64encode(data).decode()}
