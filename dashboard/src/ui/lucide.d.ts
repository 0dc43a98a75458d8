// svelte-check does not find the types that the package exports for single icons.
declare module "@lucide/svelte/icons/*" {
  import type { Component } from "svelte";
  import type { SVGAttributes } from "svelte/elements";

  const icon: Component<SVGAttributes<SVGSVGElement> & { size?: number | string; strokeWidth?: number }>;
  export default icon;
}
