// A document with its watchers and comments.

import { useState } from "react";

import { type Discussion, type Doc, MAX_COMMENT_LENGTH, type User } from "../model.ts";
import { request, usePolled, user } from "./session.ts";
import { Time } from "./time.tsx";

const emptyDraft = () => ({ id: crypto.randomUUID(), text: "" });

export function DocPage({ doc }: { doc: Doc }) {
  const { data, error, mutate } = usePolled<Discussion>(`/docs/${doc.id}`);
  // The draft keeps its id until it is changed or saved, so a double click or a retry adds one comment.
  const [draft, setDraft] = useState(emptyDraft);
  const [saveError, setSaveError] = useState<Error>();
  const isWatching = data?.watchers.some(({ id }) => id === user.id);

  async function save(method: string, path: string, body?: string): Promise<boolean> {
    try {
      await request(method, `/docs/${doc.id}${path}`, body);
      setSaveError(undefined);
      void mutate();
      return true;
    } catch (failure) {
      setSaveError(failure as Error);
      return false;
    }
  }

  async function postDraft() {
    const isSaved = await save("PUT", `/comments/${draft.id}`, draft.text);
    if (isSaved) setDraft((current) => (current === draft ? emptyDraft() : current));
  }

  return (
    <>
      <div className="row">
        <h1>{doc.title}</h1>
        {data && (
          <div className="watchers">
            {data.watchers.map((watcher) => (
              <Avatar key={watcher.id} of={watcher} />
            ))}
            <button onClick={() => save(isWatching ? "DELETE" : "PUT", "/watch")}>
              {isWatching ? "Unwatch" : "Watch"}
            </button>
          </div>
        )}
      </div>
      {doc.paragraphs.map((text) => (
        <p key={text} className="prose">
          {text}
        </p>
      ))}

      <section className="comments" aria-labelledby="comments">
        <h2 id="comments">Comments</h2>
        {data?.comments.length === 0 && (
          <p className="muted">No comments yet. Write one, then switch user at the top to see who was notified.</p>
        )}
        {data?.comments.map(({ id, author, text, createdAt }) => (
          <article key={id}>
            <Avatar of={author} />
            <div>
              <strong>{author.name}</strong> <Time at={createdAt} />
              <p>{text}</p>
            </div>
            {author.id === user.id && (
              <button className="quiet" onClick={() => save("DELETE", `/comments/${id}`)}>
                Delete
              </button>
            )}
          </article>
        ))}
        <form
          onSubmit={(event) => {
            event.preventDefault();
            void postDraft();
          }}
        >
          <textarea
            aria-label="Your comment"
            placeholder={`Comment as ${user.name}, or mention someone with @Cat…`}
            required
            maxLength={MAX_COMMENT_LENGTH}
            value={draft.text}
            onChange={(event) => setDraft({ ...emptyDraft(), text: event.target.value })}
          />
          <button className="primary">Comment</button>
        </form>
        <p role="alert">{(saveError ?? error)?.message}</p>
      </section>
    </>
  );
}

function Avatar({ of: { name } }: { of: User }) {
  return (
    <span className="avatar" role="img" aria-label={name} title={name}>
      {name[0]}
    </span>
  );
}
