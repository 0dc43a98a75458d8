<!-- The domains and SMS senders that each tenant's brands may send from. -->
<script lang="ts">
  import { listAt, readSettings, type Entry } from "../api/settings";
  import { router } from "../shell/router.svelte";
  import Load from "../ui/Load.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import type { Draft } from "./draft.svelte";
  import EntryList from "./EntryList.svelte";
  import ReadOnlyNotice from "./ReadOnlyNotice.svelte";
  import SenderRecords from "./SenderRecords.svelte";
  import SettingDialog from "./SettingDialog.svelte";

  /** `mail.acme.example` becomes `mail-acme-example`. */
  const nameAfterDomain = ({ edits }: Draft): string =>
    (edits.domain ?? "")
      .toLowerCase()
      .replace(/[^a-z0-9]+/g, "-")
      .replace(/^[^a-z]+|-$/g, "")
      .slice(0, 60);

  function describeSender(entry: Entry): string {
    const senders = [entry.values.domain, ...listAt(entry, "sms")].filter(Boolean).join(", ");
    const tenants = listAt(entry, "tenants");
    return `${senders}, for the brands of ${tenants.includes("*") ? "all tenants" : tenants.join(", ")}`;
  }
</script>

<PageHeader />
<Load from={readSettings}>
  {#snippet children(settings)}
    <ReadOnlyNotice {settings} />
    <EntryList
      {settings}
      section="senders"
      title="Sender domains"
      description="A brand can send from a domain that its tenant has here. Belfry signs email that goes over SMTP. An email API, such as SES or Postmark, signs with its own keys, so verify the domain there."
      noun="sender domain"
      initial={{ tenants: [router.tenant] }}
      deletionEffect="Brands can no longer send from it, and its DKIM key is lost."
    >
      {#snippet summary(entry)}{describeSender(entry)}{/snippet}
      {#snippet details(entry)}
        {#if entry.dns_records}<SenderRecords {entry} records={entry.dns_records} />
        {:else if entry.values.domain && !entry.problem}
          <small>
            Belfry has no DNS record to check for this domain. A DKIM record is shown only if Belfry has a key for the
            domain and an SMTP provider.
          </small>
        {/if}
      {/snippet}
      {#snippet dialog(props)}
        <SettingDialog {...props} essential={["domain", "tenants"]} suggestName={nameAfterDomain} />
      {/snippet}
    </EntryList>
  {/snippet}
</Load>
