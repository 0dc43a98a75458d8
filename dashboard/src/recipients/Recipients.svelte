<script lang="ts" module>
  /** Kept for when the user returns from a recipient's page. It may be an address, so it is not in the URL. */
  let dialog = $state<ProfileDialog>();
  let lastQuery = "";
</script>

<script lang="ts">
  import Upload from "@lucide/svelte/icons/upload";
  import UserPlus from "@lucide/svelte/icons/user-plus";
  import { link, navigate } from "../shell/router.svelte";
  import Actions from "../ui/Actions.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import { can } from "../shell/session.svelte";
  import SearchInput from "../ui/SearchInput.svelte";
  import ProfileDialog from "./ProfileDialog.svelte";
  import RecipientTable from "./RecipientTable.svelte";

  const TYPING_PAUSE_MS = 300;

  let text = $state(lastQuery);
  let query = $state(lastQuery);

  const search = () => (lastQuery = query = text.trim());

  $effect(() => {
    if (text.trim() === query) return;
    const timer = setTimeout(search, TYPING_PAUSE_MS);
    return () => clearTimeout(timer);
  });

  function onsubmit(event: SubmitEvent) {
    event.preventDefault();
    search();
  }
</script>

<PageHeader>
  {#snippet actions()}
    <Actions
      label="More actions"
      items={[
        {
          label: "Import",
          icon: Upload,
          permission: "operate",
          button: "secondary",
          onselect: () => navigate(link("import-recipients")),
        },
        {
          label: "Add recipient",
          icon: UserPlus,
          permission: "edit_profiles",
          button: "primary",
          onselect: () => dialog?.open(),
        },
      ]}
    />
  {/snippet}
</PageHeader>
<ProfileDialog bind:this={dialog} />

<form class="row" {onsubmit}>
  <SearchInput
    label="Search recipients"
    placeholder={can("operate")
      ? "Search by name, id, email or phone"
      : "Search by name or id, or by a whole email address or phone number"}
    maxlength={255}
    bind:value={text}
  />
</form>

{#key query}<RecipientTable {query} />{/key}
