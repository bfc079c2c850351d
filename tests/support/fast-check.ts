/** fast-check with a fixed seed, so that every run tries the same cases. */
import fc from "fast-check";

fc.configureGlobal({ seed: 311 });

export { fc };
