<!-- Chooses a file, by a click or by dropping it. -->
<script lang="ts">
  import FileText from "@lucide/svelte/icons/file-text";
  import LoaderCircle from "@lucide/svelte/icons/loader-circle";
  import Upload from "@lucide/svelte/icons/upload";

  interface Props {
    /** The accessible name. */
    label: string;
    hint: string;
    file?: File;
    busy?: boolean;
    onchoose: (file: File) => void;
  }

  let { label, hint, file, busy, onchoose }: Props = $props();
  let isDragging = $state(false);
  const Icon = $derived(busy ? LoaderCircle : file ? FileText : Upload);

  function onchange({ currentTarget: input }: { currentTarget: HTMLInputElement }) {
    const chosen = input.files?.[0];
    // Clearing it lets the user choose the same file again after fixing it.
    input.value = "";
    if (chosen) onchoose(chosen);
  }
</script>

<div class={["drop", { dragging: isDragging, filled: file, busy }]}>
  <input
    type="file"
    aria-label={label}
    title=""
    disabled={busy}
    {onchange}
    ondragenter={() => (isDragging = true)}
    ondragleave={() => (isDragging = false)}
    ondrop={() => (isDragging = false)}
  />
  <Icon size={20} />
  <div aria-live="polite">
    {file?.name ?? "Choose a file, or drop it here"}
    <small>
      {busy ? "Uploading. Keep this page open…" : file ? "Choose or drop another file to replace it." : hint}
    </small>
  </div>
</div>

<style>
  .drop {
    position: relative;
    display: flex;
    flex-direction: column;
    align-items: center;
    gap: 10px;
    padding: 36px 16px;
    border: 1px dashed var(--border-strong);
    border-radius: 10px;
    font-size: var(--text-sm);
    font-weight: 500;
    text-align: center;
    overflow-wrap: anywhere;
    > :global(svg) {
      color: var(--muted);
    }
    &:hover,
    &.dragging {
      border-color: var(--accent);
      background: var(--bg-subtle);
    }
    &:has(:focus-visible) {
      outline: 2px solid var(--accent);
    }
  }
  .filled {
    flex-direction: row;
    padding: 12px 14px;
    text-align: start;
  }
  input {
    position: absolute;
    inset: 0;
    width: 100%;
    height: 100%;
    opacity: 0;
    cursor: pointer;
  }
</style>
