import { svelte } from "@sveltejs/vite-plugin-svelte";

// Inlines the frame's styles, so that the first paint needs only the page, and preloads the overview. The font is
// not preloaded, because Chromium delays the first paint for a preloaded font.
const firstPaint = {
  name: "first-paint",
  transformIndexHtml: {
    order: "post",
    handler(html, { bundle, chunk }) {
      const styles = bundle["app.css"].source;
      delete bundle["app.css"];
      chunk.viteMetadata.importedCss.clear();
      const preload = (pattern, attrs) => {
        const file = Object.keys(bundle).find((name) => pattern.test(name));
        if (!file) throw new Error(`no file to preload matches ${pattern}`);
        return { tag: "link", attrs: { ...attrs, crossorigin: true, href: `/admin/${file}` }, injectTo: "head" };
      };
      return {
        html: html.replace(/<link rel="stylesheet"[^>]*>/, () => `<style>${styles}</style>`),
        tags: [
          preload(/\/Overview-.*\.js$/, { rel: "modulepreload" }),
          preload(/\/Overview-.*\.css$/, { rel: "preload", as: "style" }),
          preload(/\/rolldown-runtime-.*\.js$/, { rel: "modulepreload" }),
        ],
      };
    },
  },
};

// The binary embeds whatever this writes to dist/. Files under assets/ have a hash in their name and are cached for good.
export default {
  base: "/admin/",
  plugins: [svelte({ configFile: false }), firstPaint],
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
        // The frame around the screens is one download. So is the overview, with the components and icons that most
        // screens share, and so are the menus and dialogs. A group includes the dependencies that no earlier one has.
        codeSplitting: {
          groups: [
            { name: "shell", tags: ["$initial"] },
            { name: "Overview", test: /@lucide|src\/overview\/|src\/api\// },
            { name: "Dialogs", test: /src\/(ui\/Menu|shell\/Dialogs)\.svelte/ },
          ],
        },
      },
    },
  },
};
