// Lets `require` load the sources. If Pulumi has set up ts-node, a required .ts file would go to ts-node, which cannot
// compile it.
export * from "./control-plane.ts";
