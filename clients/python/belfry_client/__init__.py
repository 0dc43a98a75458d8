"""A client of Belfry. Every send has one key, which stays the same through retries and on the way to another region."""

from .async_client import AsyncBelfry, AsyncMailbox
from .attachments import attachment
from .client import Belfry, Mailbox
from .errors import BatchFailed, BelfryError, NoAnswer, NotFollowed, Refused
from .results import Accepted, CodeChecked, CodeSent, Triggered, WorkflowEventSent
from .transport import Retry
from .webhooks import InvalidWebhook, Webhook, WebhookVerifier

__all__ = ["Accepted", "Belfry", "BelfryError", "Mailbox", "NoAnswer", "NotFollowed", "Refused", "Retry", "Triggered"]
__all__ += ["AsyncBelfry", "AsyncMailbox", "CodeChecked", "CodeSent", "InvalidWebhook", "Webhook", "WebhookVerifier"]
__all__ += ["BatchFailed", "WorkflowEventSent", "attachment"]
