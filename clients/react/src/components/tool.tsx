import { type ComponentPropsWithoutRef, forwardRef } from "react";

import { Icon, type IconName } from "./icon.js";

interface ToolProps extends ComponentPropsWithoutRef<"button"> {
  icon: IconName;
  label: string;
  /** What the button acts on, for screen readers. */
  subject: string;
}

/** An icon button beside a message. */
export const Tool = forwardRef<HTMLButtonElement, ToolProps>(function Tool({ icon, label, subject, ...props }, ref) {
  return (
    <button
      ref={ref}
      type="button"
      className="belfry-tool"
      title={label}
      aria-label={`${label}: ${subject}`}
      {...props}
    >
      <Icon name={icon} />
    </button>
  );
});
