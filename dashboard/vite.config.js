import { svelte } from "@sveltejs/vite-plugin-svelte";

// The binary embeds whatever this writes to dist/. Files under assets/ have a hash in their name and are cached for good.
export default {
  base: "/admin/",
  plugins: [svelte({ configFile: false })],
  build: {
    target: "esnext",
    cssTarget: "chrome123",
    modulePreload: { polyfill: false },
    chunkSizeWarningLimit: 700,
    license: { fileName: "licenses.txt" },
    rollupOptions: {
      output: {
        entryFileNames: "app.js",
        chunkFileNames: "assets/[name]-[hash].js",
        assetFileNames: ({ names }) => (names[0] === "index.css" ? "app.css" : "assets/[name]-[hash][extname]"),
        // The frame around the screens is one download, and so are the other icons.
        codeSplitting: {
          groups: [
            { name: "shell", tags: ["$initial"] },
            { name: "icons", test: /@lucide/ },
          ],
        },
      },
    },
  },
};
