import "belfry-react/styles.css";
import "./style.css";

import { BelfryProvider } from "belfry-react";
import { StrictMode } from "react";
import { createRoot } from "react-dom/client";

import { App } from "./app.tsx";
import { get } from "./session.ts";

const root = document.getElementById("root");
if (!root?.dataset.belfryUrl) throw new Error("The page does not name a Belfry server.");

createRoot(root).render(
  <StrictMode>
    <BelfryProvider url={root.dataset.belfryUrl} getToken={() => get("/belfry-token")} theme="system">
      <App />
    </BelfryProvider>
  </StrictMode>,
);
