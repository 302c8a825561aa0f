/** Finds out whether a topic has a schema, for a command that does not otherwise use the registry. */
import { RegistryClient } from '../../serde/registry/client.ts'
import type { CliContext } from '../context.ts'
import { isLocalAddress, profileUrls } from '../service-login.ts'
import { REGISTRY_DEFAULT, type RegistryFlags, readRegistryAccess } from './registry-flags.ts'

const TIMEOUT_MS = 1_000

/** False if no registry responds promptly. The default registry counts only for brokers on this machine, and gets no password. */
export async function hasValueSubject(
  context: CliContext,
  flags: RegistryFlags,
  bootstrap: readonly string[],
  topic: string,
): Promise<boolean> {
  const { clock, http } = context.world
  const isNamed = Boolean(
    flags.registry ?? (context.terminal.environment.SLUICE_REGISTRY || profileUrls(context, flags).registry),
  )
  if (!http || !(isNamed || bootstrap.some(isLocalAddress))) return false

  try {
    const { options, world } = isNamed
      ? await readRegistryAccess(context, flags, 'local')
      : { options: { url: REGISTRY_DEFAULT }, world: { clock, http } }
    const registry = new RegistryClient({ ...options, retries: 0, requestTimeoutMs: TIMEOUT_MS }, world)
    return (await registry.listVersions(`${topic}-value`)).length > 0
  } catch {
    // The result only decides about a warning.
    return false
  }
}
