// The sources, for `require`: where the engine has set up ts-node, a required .ts file would go to that, which cannot compile them.
export * from "./control-plane.ts";
