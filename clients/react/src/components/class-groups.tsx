import type { Channel, ClassPreference } from "../core/preferences.js";
import { ClassButton } from "./class-button.js";
import { ClassRow } from "./class-row.js";

/** The rows that are in use, with the categories under a heading for their class. */
export function ClassGroups({ items, columns }: { items: readonly ClassPreference[]; columns: Channel[] }) {
  const topLevel = items.filter((item) => !items.some(({ name, parent }) => !parent && name === item.parent));
  return topLevel.map((item) => {
    const categories = item.parent ? [] : items.filter(({ parent }) => parent === item.name);
    if (categories.length === 0) return !item.unused && <ClassRow key={item.name} item={item} columns={columns} />;
    return (
      <div key={item.name} className="belfry-group">
        <div className="belfry-row">
          <div className="belfry-row-title">
            <span dir="auto">{item.title}</span>
            <ClassButton item={item} />
          </div>
        </div>
        {categories.map((category) => (
          <ClassRow key={category.name} item={category} columns={columns} />
        ))}
        {!item.unused && <ClassRow item={item} columns={columns} hasHeading isBesideCategories />}
      </div>
    );
  });
}
