import type { ClassPreference } from "../core/preferences.js";
import { useBelfry } from "../provider.js";

/** Turns a whole class off, or back on. */
export function ClassButton({ item }: { item: ClassPreference }) {
  const { client, texts } = useBelfry();
  if (item.enabled === undefined) return null;
  const label = item.enabled ? texts.turnOffClass : texts.turnOnClass;
  return (
    <>
      <button
        type="button"
        className="belfry-text-button"
        aria-label={`${label}: ${item.title}`}
        onClick={() => void client.preferences.setClass(item.name, !item.enabled)}
      >
        {label}
      </button>
      {!item.enabled && <small>{texts.classRefused}</small>}
    </>
  );
}
