<!-- The state of the installation in a few words. It leads to the overview, which lists the issues. -->
<script lang="ts">
  import { healthIssues } from "../overview/health";
  import { plural } from "../ui/format";
  import { live } from "./live.svelte";
  import { link } from "./router.svelte";

  const issues = $derived(live.isReady ? healthIssues(live.snapshot) : []);
  const [tone, text] = $derived.by(() => {
    if (live.isStale) return ["warning", "Not connected"];
    if (!live.isReady) return ["neutral", "Connecting…"];
    if (!issues.length) return ["success", "No issues"];
    return [issues.some(({ tone }) => tone === "danger") ? "danger" : "warning", plural(issues.length, "issue")];
  });
</script>

<a href={link("overview")} data-tone={tone} title={issues.map((issue) => issue.text).join("\n") || undefined}>
  <i></i>{text}
</a>

<style>
  a {
    display: flex;
    align-items: center;
    gap: 10px;
    height: var(--control-height);
    padding: 0 10px;
    border-radius: var(--radius);
    color: var(--tone);
    font-size: var(--text-sm);
    font-weight: 500;
    text-decoration: none;
    white-space: nowrap;
    &[data-tone="success"] {
      color: var(--muted);
    }
    &:hover {
      background: var(--hover);
    }
  }
  i {
    width: 8px;
    height: 8px;
    margin: 4px;
    border-radius: 50%;
    background: var(--tone);
    box-shadow: 0 0 0 3px color-mix(in srgb, var(--tone) 20%, transparent);
  }
</style>
