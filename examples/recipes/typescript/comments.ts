import type { Belfry } from "belfry-client";

export interface Comment {
  id: string;
  version: number;
  changeId: string;
  status: "posted" | "deleted";
  documentId: string;
  documentTitle: string;
  authorId: string;
  authorName: string;
  text: string;
  mentionedIds: string[];
}

export async function commentChanged(belfry: Belfry, comment: Comment): Promise<void> {
  const cancelKey = `comment-${comment.id}`;
  if (comment.status === "deleted") {
    await belfry.withdraw({ workflow: "comment", cancel_key: cancelKey, sequence: comment.version });
    return;
  }
  await belfry.trigger("comment", `${cancelKey}/${comment.changeId}`, {
    to: { topics: [`doc-${comment.documentId}`], recipients: comment.mentionedIds },
    actor: comment.authorId,
    group: `doc-${comment.documentId}`,
    reference: cancelKey,
    cancel_key: cancelKey,
    replace: true,
    sequence: comment.version,
    data: {
      comment: comment.id,
      version: comment.version,
      document: comment.documentId,
      title: comment.documentTitle,
      author: comment.authorName,
      text: comment.text,
      mentions: comment.mentionedIds,
      url: `https://app.example/docs/${comment.documentId}`,
    },
  });
}
