// Keeps a working copy in step with the server's draft. Every write names the revision that it replaces.
import { toApiError, type RequestOptions } from "../../api/client";
import * as api from "../../api/workflows";
import type { Definition, Workflow } from "../../api/workflows";
import { isEqual } from "../definition/json";
import { EMPTY_WORKFLOW } from "../definition/starters";
import { locateProblem } from "./problems";
import { WorkingCopy } from "./working-copy.svelte";

/** Someone else's changes, which the user has to look at before anything more is saved. */
export interface Conflict {
  /** What both started from, if that is known. */
  base?: Definition;
  theirs: Definition;
  /** Their draft, or what they published. */
  source: api.Draft | Workflow;
}

const isConflict = (error: unknown) => toApiError(error).code === "version_conflict";

export class WorkflowDraft {
  readonly owner: string;
  readonly name: string;
  readonly copy = new WorkingCopy();
  live = $state.raw<Workflow>();
  /** The server's draft, as last read or written. */
  stored = $state.raw<api.Draft>();
  conflict = $state.raw<Conflict>();
  /** Why the last exchange with the server failed. */
  failure = $state("");
  /** The live version whose changes the working copy includes. */
  #basedOn = $state<string | null>(null);
  #saved = $state.raw<Definition>(EMPTY_WORKFLOW);
  #queue: Promise<unknown> = Promise.resolve();

  readonly isUnsaved = $derived(
    !isEqual(this.copy.definition, this.#saved) || (!!this.stored && (this.stored.based_on ?? null) !== this.#basedOn),
  );
  readonly isDirty = $derived(this.isUnsaved || !!this.copy.invalidJson);
  readonly differsFromLive = $derived(!isEqual(this.copy.definition, this.live?.definition));
  readonly warnings = $derived.by(() => {
    const { stored } = this;
    return stored?.warnings?.map((warning) => locateProblem(stored.definition, warning)) ?? [];
  });

  private constructor(owner: string, name: string) {
    this.owner = owner;
    this.name = name;
  }

  static async open(owner: string, name: string): Promise<WorkflowDraft> {
    const draft = new WorkflowDraft(owner, name);
    const [stored] = await Promise.all([api.readDraft(name, { owner }), draft.#readLive()]);
    draft.#continueFrom(stored);
    draft.copy.definition = draft.#saved;
    await draft.#compareWithLive();
    return draft;
  }

  /** Resolves to whether the server now has the working copy. If not, `conflict` or `failure` says why. */
  save = (): Promise<boolean> => this.#attempt(() => this.#write());

  /** Saves, and reads what may have changed elsewhere: the draft, its problems and the live version. */
  refresh = (): Promise<boolean> =>
    this.#attempt(async () => {
      await this.#write();
      if (!this.conflict) await this.#compareWithServer();
    });

  resolveConflict({ source }: Conflict, definition: Definition): void {
    if ("revision" in source) this.#continueFrom(source);
    else if (this.stored) this.#basedOn = source.version;
    else this.#continueFrom(undefined);
    this.copy.edit(definition);
    this.conflict = undefined;
  }

  /** Publishes the stored draft, or rolls back to a version. */
  publish(publication: api.Publication, options: RequestOptions): Promise<void> {
    return this.#change(async () => {
      this.live = await api.publishWorkflow(this.name, publication, options);
      if (publication.revision) this.#startFromLive();
      else await this.#compareWithLive();
    });
  }

  discard(): Promise<void> {
    return this.#change(async () => {
      await this.#deleteStored();
      this.#startFromLive();
    });
  }

  /** The server deletes the draft too. */
  deleteWorkflow(options: RequestOptions): Promise<void> {
    return this.#enqueue(async () => {
      await api.deleteWorkflow(this.name, options);
      this.#startFromLive();
    });
  }

  #enqueue<T>(task: () => Promise<T>): Promise<T> {
    const result = this.#queue.then(task, task);
    this.#queue = result;
    return result;
  }

  #attempt(task: () => Promise<void>): Promise<boolean> {
    return this.#enqueue(async () => {
      if (this.conflict) return false;
      this.failure = await task().then(
        () => "",
        (error) => toApiError(error).message,
      );
      return !this.failure && !this.conflict && !this.isUnsaved;
    });
  }

  #change(task: () => Promise<void>): Promise<void> {
    return this.#enqueue(task).catch(async (error) => {
      if (!isConflict(error)) throw error;
      await this.refresh();
      throw new Error("Someone changed this workflow in the meantime, so nothing was done. Go back and review it.", {
        cause: error,
      });
    });
  }

  async #write(): Promise<void> {
    if (!this.isUnsaved) return;
    try {
      if (this.differsFromLive) {
        const body = {
          definition: this.copy.definition,
          expected: this.stored?.revision ?? null,
          based_on: this.#basedOn,
        };
        this.#continueFrom(await api.saveDraft(this.name, body, { owner: this.owner }));
        this.#saved = body.definition;
      } else {
        await this.#deleteStored();
        this.#continueFrom(undefined);
      }
    } catch (error) {
      if (!isConflict(error)) throw error;
      await this.#compareWithServer();
    }
  }

  async #deleteStored(): Promise<void> {
    if (this.stored) await api.deleteDraft(this.name, this.stored.revision, { owner: this.owner });
  }

  async #readLive(): Promise<void> {
    this.live = await api.readWorkflow(this.name, undefined, { owner: this.owner });
  }

  async #compareWithServer(): Promise<void> {
    const [theirs] = await Promise.all([api.readDraft(this.name, { owner: this.owner }), this.#readLive()]);
    if (theirs) {
      // A draft that equals the working copy is the user's own save, whose response was lost.
      if (theirs.revision === this.stored?.revision || isEqual(theirs.definition, this.copy.definition))
        this.#continueFrom(theirs);
      else this.conflict = { base: this.#saved, theirs: theirs.definition, source: theirs };
    } else if (this.stored) {
      // Someone published or discarded the draft.
      this.stored = undefined;
      if (this.live && this.live.version !== this.#basedOn)
        this.conflict = { base: this.#saved, theirs: this.live.definition, source: this.live };
      else this.#continueFrom(undefined);
    }
    if (!this.conflict) await this.#compareWithLive();
  }

  /** Publishing a draft that started from an older version would undo what was published since. */
  async #compareWithLive(): Promise<void> {
    const { live } = this;
    if (!live || live.version === this.#basedOn) return;
    if (!this.stored && !this.isUnsaved) {
      // Text that does not parse yet stays based on the older version, and is compared once it is saved.
      if (!this.copy.invalidJson) this.#startFromLive();
      return;
    }
    const base = this.#basedOn ? await api.readWorkflow(this.name, this.#basedOn, { owner: this.owner }) : undefined;
    this.conflict = { base: base?.definition, theirs: live.definition, source: live };
  }

  #continueFrom(stored: api.Draft | undefined): void {
    this.stored = stored;
    this.#saved = stored?.definition ?? this.live?.definition ?? EMPTY_WORKFLOW;
    this.#basedOn = (stored ? stored.based_on : this.live?.version) ?? null;
    const problems = stored?.problems.map((problem) => locateProblem(stored.definition, problem)) ?? [];
    // That a new workflow has no steps yet is no mistake.
    const isEmpty = stored?.definition.steps?.length === 0;
    this.copy.problems = problems.filter(({ field }) => !isEmpty || field !== "steps");
  }

  #startFromLive(): void {
    this.#continueFrom(undefined);
    this.copy.edit(this.#saved);
    this.conflict = undefined;
  }
}
