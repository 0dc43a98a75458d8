import { useRef, useState } from "react";

import type { Topic } from "../core/topics.js";
import { useTopics } from "../hooks.js";
import { useBelfry } from "../provider.js";
import { moveFocusFrom } from "./focus.js";
import { LoadMore, Placeholder, SaveError } from "./states.js";

/** The recipient's topics. Shows nothing if they have none, or if the token does not cover topics. */
export function TopicList({ topicTitle }: { topicTitle?: (topic: string) => string }) {
  const { texts } = useBelfry();
  const { topics, hasMore, status, error, saveError, loadMore, refresh } = useTopics();
  const hasFailed = status === "error" && error?.status !== 403;
  return (
    <div className="belfry-topics" tabIndex={-1}>
      {(topics.length > 0 || hasMore || hasFailed) && (
        <section className="belfry-card" aria-label={texts.topicsTitle}>
          <div className="belfry-card-header">
            <h2 className="belfry-heading">{texts.topicsTitle}</h2>
            <p>{texts.topicsDescription}</p>
          </div>
          <SaveError error={saveError} />
          <Placeholder status={status} refresh={refresh} />
          <ul className="belfry-list">
            {topics.map((item) => (
              <TopicRow key={item.topic} item={item} title={topicTitle?.(item.topic) ?? item.title ?? item.topic} />
            ))}
          </ul>
          {hasMore && <LoadMore loadMore={loadMore} />}
        </section>
      )}
    </div>
  );
}

function TopicRow({ item: { topic, subscribed, muted }, title }: { item: Topic; title: string }) {
  const { client, texts } = useBelfry();
  const [isConfirming, setConfirming] = useState(false);
  const row = useRef<HTMLLIElement>(null);
  const firstButton = useRef<HTMLButtonElement>(null);

  function toggleMute() {
    if (!subscribed) moveFocusFrom(row.current);
    void (muted ? client.topics.unmute(topic) : client.topics.mute(topic));
  }

  function leave() {
    // A muted topic stays in the list, without its second button.
    if (muted) firstButton.current?.focus();
    else moveFocusFrom(row.current);
    setConfirming(false);
    void client.topics.leave(topic);
  }

  // "Cancel" takes the place of "Leave", so that a double click cannot confirm.
  const firstLabel = isConfirming ? texts.confirmLeave : muted ? texts.unmute : texts.mute;
  const secondLabel = isConfirming ? texts.cancel : texts.leave;
  return (
    <li ref={row} className="belfry-row">
      <div className="belfry-row-title">
        <span dir="auto">{title}</span>
        {muted && <span className="belfry-tag">{texts.muted}</span>}
        {isConfirming && <small role="alert">{texts.leaveWarning}</small>}
      </div>
      <button
        ref={firstButton}
        type="button"
        className={isConfirming ? "belfry-button belfry-danger" : "belfry-button"}
        aria-label={`${firstLabel}: ${title}`}
        onClick={isConfirming ? leave : toggleMute}
      >
        {firstLabel}
      </button>
      {subscribed && (
        <button
          type="button"
          className="belfry-button"
          aria-label={`${secondLabel}: ${title}`}
          onClick={() => setConfirming(!isConfirming)}
        >
          {secondLabel}
        </button>
      )}
    </li>
  );
}
