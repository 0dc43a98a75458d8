// A category that is open in the dialog.
import { readCategory, saveCategory, type Category, type Tracked } from "../api/categories";
import type { RequestOptions } from "../api/client";
import { errorFromResponse } from "../api/errors";
import type { Frequency, Switches } from "../api/preferences";

const invalid = (pointer: string, detail: string) => errorFromResponse(422, { errors: [{ pointer, detail }] });

export class CategoryDraft {
  readonly stored?: Category;
  name: string;
  className: string;
  titles: { language: string; text: string }[];
  defaults: Switches;
  /** The first is the default. */
  frequencies: Frequency[];
  /** Unset while it follows the class. */
  track: Tracked[] | undefined;

  constructor(stored?: Category) {
    this.stored = stored;
    this.name = $state(stored?.name ?? "");
    this.className = $state(stored?.class ?? "");
    this.titles = $state(Object.entries(stored?.titles ?? { en: "" }).map(([language, text]) => ({ language, text })));
    this.defaults = $state.raw(stored?.defaults ?? {});
    this.frequencies = $state.raw(stored?.frequencies ?? []);
    this.track = $state.raw(stored?.track);
  }

  offer(frequency: Frequency, isOffered: boolean): void {
    const others = this.frequencies.filter((other) => other !== frequency);
    this.frequencies = isOffered ? [...others, frequency] : others;
  }

  get defaultFrequency(): Frequency {
    return this.frequencies[0] ?? "instant";
  }

  set defaultFrequency(frequency: Frequency) {
    this.frequencies = [frequency, ...this.frequencies.filter((other) => other !== frequency)];
  }

  /** Refuses to replace a category that differs from the one that was opened. */
  async save(options: RequestOptions): Promise<void> {
    const titles: Record<string, string> = Object.create(null);
    for (const { language, text } of this.titles) {
      if (language in titles) throw invalid(`/titles/${language}`, "this language has more than one title");
      titles[language] = text;
    }
    const revision = {};
    const current = await readCategory(this.name, { owner: options.owner, revision });
    if (current && !this.stored) throw invalid("/path/name", "is the name of an existing category");
    if (JSON.stringify(current) !== JSON.stringify(this.stored)) {
      throw new Error(
        "Not saved: someone else changed this category while you were editing. Cancel, and open it again.",
      );
    }
    const { className, defaults, frequencies, track } = this;
    await saveCategory(this.name, { class: className, titles, defaults, frequencies, track }, { ...options, revision });
  }
}
