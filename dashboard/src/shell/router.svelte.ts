// The current location, and links to others. Addresses and other personal data never go into a link.
import { closeConfirmation } from "../ui/confirm.svelte";
import { dismissResult } from "../ui/toast.svelte";
import { formatHash, parseHash } from "./location";
import { findRoute } from "./routes";

class Router {
  /** `tenant/environment`. */
  owner = $state("default/live");
  #path = $state("");
  /** Changing the query does not recreate the screen, as changing the owner or the path does. */
  query = $state.raw<Record<string, string | undefined>>({});

  tenant = $derived(this.owner.split("/")[0] ?? "");
  environment = $derived(this.owner.split("/")[1] ?? "");
  route = $derived(findRoute(this.#path.split("/")[0]));
  /** The path segments after the screen's name. */
  params = $derived(this.#path.split("/").slice(1));
  /** Identifies the screen that is shown. */
  key = $derived(`${this.owner}/${this.#path}`);

  /** Reads the browser's location. */
  sync(): void {
    const before = this.key;
    const { owner, path, query } = parseHash(location.hash);
    [this.owner, this.#path, this.query] = [owner ?? this.owner, path.join("/"), query];
    if (owner) history.replaceState(null, "", formatHash(owner, path, query));
    if (this.key === before) return;
    closeConfirmation();
    dismissResult();
    scrollTo(0, 0);
  }
}

export const router = new Router();

/** A link to a screen of the selected tenant and environment. */
export const link = (...path: (string | number)[]): string => formatHash(router.owner, path);

export const linkWithQuery = (name: string, query: Record<string, string | undefined>): string =>
  formatHash(router.owner, [name], query);

/** The current link with some query values changed. An empty value removes its name. */
export const withQuery = (changes: Record<string, string | undefined>): string =>
  formatHash(router.owner, [router.route.name, ...router.params], { ...router.query, ...changes });

export function navigate(href: string, { replace = false } = {}): void {
  history[replace || href === location.hash ? "replaceState" : "pushState"](null, "", href);
  router.sync();
}

/** Stays on the same tab, because a record's id means nothing to another tenant. */
export function switchOwner(owner: string): void {
  navigate(formatHash(owner, [router.route.parent ?? router.route.name]));
}
