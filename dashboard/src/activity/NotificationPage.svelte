<script lang="ts">
  import { link, router } from "../shell/router.svelte";
  import PageHeader from "../ui/PageHeader.svelte";
  import NotificationDetail from "./detail/NotificationDetail.svelte";

  const [id = "none"] = router.params;
  let title = $state("");
</script>

<PageHeader title={title || "Notification"} back={{ label: "Activity", href: link("activity") }} />
<NotificationDetail {id} wide ontitle={(subject) => (title = subject)} />
