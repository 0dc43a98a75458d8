<script lang="ts">
  import Palette from "@lucide/svelte/icons/palette";
  import Plus from "@lucide/svelte/icons/plus";
  import { DEFAULT_BRAND, readBrand, type Brand } from "../../api/brands";
  import { pagesOf } from "../../api/client";
  import { link, navigate, router } from "../../shell/router.svelte";
  import Badge from "../../ui/Badge.svelte";
  import Button from "../../ui/Button.svelte";
  import { confirmAction } from "../../ui/confirm.svelte";
  import EmptyState from "../../ui/EmptyState.svelte";
  import PagedTable from "../../ui/PagedTable.svelte";
  import PageHeader from "../../ui/PageHeader.svelte";

  async function create() {
    // If this cannot be read, the dialog only lacks its suggestion.
    const lacksDefault = await readBrand(DEFAULT_BRAND).then(
      (brand) => !brand,
      () => false,
    );
    confirmAction({
      label: "New brand",
      description: lacksDefault
        ? "For your own brand, keep the id “default”: it applies to every request that names no brand. A brand with another id applies only when a request names it."
        : "Callers name the brand by its id. The brand with the id “default” applies to requests that name none.",
      isLocal: true,
      fields: [
        {
          name: "id",
          label: "Id (letters, digits, ., _ and -)",
          value: lacksDefault ? DEFAULT_BRAND : undefined,
          pattern: "[A-Za-z0-9][\\w.\\-]{0,63}",
        },
      ],
      run(_, { id = "" }) {
        navigate(link("brands", id));
        return "";
      },
    });
  }
</script>

<PageHeader description="The names, logos, colours and senders under which {router.owner} sends.">
  {#snippet actions()}
    <Button permission="edit" variant="primary" icon={Plus} onclick={create}>New brand</Button>
  {/snippet}
</PageHeader>
<PagedTable
  label="Brands"
  load={pagesOf<Brand>("/v1/brands")}
  columns={["Brand", "Id", "Email sender", "SMS sender"]}
  clickable
>
  {#snippet row(brand: Brand)}
    <td>
      <i class="swatch" style:background-color={brand.color}></i><a href={link("brands", brand.id)}>{brand.name}</a>
      {#if brand.id === DEFAULT_BRAND}<Badge tone="success" dot={false}>Used unless a request names another</Badge>{/if}
      {#if brand.workspace}<Badge tone="info" dot={false}>Workspace</Badge>{/if}
    </td>
    <td><code>{brand.id}</code></td>
    <td>{brand.from ?? "–"}</td>
    <td>{brand.sms_from ?? "–"}</td>
  {/snippet}
  {#snippet empty()}
    <EmptyState icon={Palette} title="No brands yet">
      A brand gives every template your name, logo, colour and sender.
    </EmptyState>
  {/snippet}
</PagedTable>

<style>
  .swatch {
    display: inline-block;
    width: 14px;
    height: 14px;
    margin-right: 8px;
    border: 1px solid var(--border);
    border-radius: 4px;
    vertical-align: -2px;
  }
</style>
