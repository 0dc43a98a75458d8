import { svelte } from "@sveltejs/vite-plugin-svelte";

// Three files of fixed names, which the binary embeds.
export default {
  base: "/admin/",
  plugins: [svelte({ configFile: false })],
  build: {
    target: "esnext",
    cssTarget: "chrome123",
    modulePreload: false,
    rollupOptions: { output: { entryFileNames: "app.js", assetFileNames: "app[extname]" } },
  },
};
