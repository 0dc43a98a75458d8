import { type CSSProperties, useState } from "react";

import type { Actor } from "../core/inbox-data.js";
import { safeLink } from "../core/links.js";
import { Icon } from "./icon.js";

function initialsOf(name: string): string {
  const letters = name.split(/\s+/).flatMap((word) => word.match(/[\p{L}\p{N}]\p{M}*/u) ?? []);
  return [letters.shift(), letters.pop()].join("").toUpperCase();
}

const hueOf = (id: string) => [...id].reduce((hue, character) => (hue * 31 + character.charCodeAt(0) * 47) % 360, 0);

/** An actor's picture, or else their initials. It is decorative, because a message's text says who acted. */
export function Avatar({ actor }: { actor: Actor }) {
  const [failedUrl, setFailedUrl] = useState<string>();
  const url = safeLink(actor.avatar_url);
  return (
    <span
      className="belfry-avatar"
      style={{ "--_hue": hueOf(actor.id) } as CSSProperties}
      title={actor.name}
      aria-hidden="true"
    >
      {url && url !== failedUrl ? (
        <img src={url} alt="" loading="lazy" referrerPolicy="no-referrer" onError={() => setFailedUrl(url)} />
      ) : (
        initialsOf(actor.name ?? "") || <Icon name="person" />
      )}
    </span>
  );
}
