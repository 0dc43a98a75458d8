import type { Message } from "./inbox-data.js";

/** Tells new messages from old ones that enter a list, as after a snooze or on a further page. */
export class Arrivals {
  readonly #known = new Set<string>();
  /** By the server's clock, because the device's may be wrong. */
  #since = 0;

  /** Treats these messages, and all older ones, as not new. */
  skip(messages: readonly Message[]): void {
    for (const { id, created_at } of messages) {
      this.#known.add(id);
      this.#since = Math.max(this.#since, Date.parse(created_at));
    }
  }

  isNew({ id, created_at }: Message): boolean {
    return !this.#known.has(id) && Date.parse(created_at) >= this.#since;
  }

  /** Returns the unread messages that are new, oldest first. No message is returned twice. */
  take(newestFirst: readonly Message[]): Message[] {
    const added = newestFirst.filter((message) => this.isNew(message));
    for (const { id } of added) this.#known.add(id);
    return added.filter(({ state }) => state === "unread").reverse();
  }
}
