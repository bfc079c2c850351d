/** Evaluates the simple Jinja expressions in inventory values that do not need Ansible. */
import { ownValue } from "../../providers/formats/collections.ts";
import type { Environment } from "../../providers/formats/inventory/ansible-cfg.ts";

const envLookup = /^lookup\(\s*(["'])(?:ansible\.builtin\.)?env\1\s*,\s*(["'])(\w+)\2\s*\)$/;

/**
 * Replaces `{{ name }}` and `{{ lookup('env', 'NAME') }}`. Other expressions are left unchanged. So is the lookup of an
 * unset environment variable, because it may be set where Ansible runs.
 */
export const renderTemplates = (value: string, variables: Environment, environment: Environment): string =>
  value.replaceAll(/\{\{([^{}]*)\}\}/g, (written, inner: string) => {
    const [, , , name] = envLookup.exec(inner.trim()) ?? [];
    return (name === undefined ? ownValue(variables, inner.trim()) : ownValue(environment, name)) ?? written;
  });
