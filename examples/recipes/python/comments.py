from dataclasses import dataclass
from typing import Literal

from belfry_client import Belfry


@dataclass
class Comment:
    id: str
    version: int
    change_id: str
    status: Literal["posted", "deleted"]
    document_id: str
    document_title: str
    author_id: str
    author_name: str
    text: str
    mentioned_ids: list[str]


def comment_changed(belfry: Belfry, comment: Comment) -> None:
    cancel_key = f"comment-{comment.id}"
    if comment.status == "deleted":
        belfry.withdraw(workflow="comment", cancel_key=cancel_key, sequence=comment.version)
        return
    belfry.trigger(
        "comment",
        f"{cancel_key}/{comment.change_id}",
        to={"topics": [f"doc-{comment.document_id}"], "recipients": comment.mentioned_ids},
        actor=comment.author_id,
        group=f"doc-{comment.document_id}",
        reference=cancel_key,
        cancel_key=cancel_key,
        replace=True,
        sequence=comment.version,
        data={
            "comment": comment.id,
            "version": comment.version,
            "document": comment.document_id,
            "title": comment.document_title,
            "author": comment.author_name,
            "text": comment.text,
            "mentions": comment.mentioned_ids,
            "url": f"https://app.example/docs/{comment.document_id}",
        },
    )
