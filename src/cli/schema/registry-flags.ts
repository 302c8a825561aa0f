/** The flags that say how to reach a schema registry. */

import type { Command } from 'commander'
import { RegistryClient } from '../../serde/registry/client.ts'
import type { RegistryClientOptions } from '../../serde/registry/client-options.ts'
import type { RegistryWorld } from '../../serde/registry/transport.ts'
import type { CliContext } from '../context.ts'
import type { ConnectionFlags } from '../profile.ts'
import { defaultServiceUrl, type LoginScope, serviceLogin } from '../service-login.ts'

export interface RegistryFlags extends ConnectionFlags {
  readonly registry?: string
  readonly registryCa?: string
  readonly registryCert?: string
  readonly registryKey?: string
}

export const REGISTRY_DEFAULT = 'http://127.0.0.1:8081'
/** Enough for an election, and short enough to report a wrong address promptly. */
const RETRIES = 4

export function withRegistryFlags(command: Command): Command {
  return command
    .option(
      '--registry <url>',
      `schema registry, with USER:PASSWORD@ if needed (default: $SLUICE_REGISTRY, the profile's, or ${REGISTRY_DEFAULT})`,
    )
    .option('--registry-ca <file>', "PEM file with the authority of the registry's certificate")
    .option('--registry-cert <file>', 'PEM file with a client certificate for the registry')
    .option('--registry-key <file>', 'PEM file with the key of that certificate')
}

/** The arguments of a `RegistryClient`. */
export async function readRegistryAccess(
  context: CliContext,
  flags: RegistryFlags,
  scope: LoginScope,
): Promise<{ readonly options: RegistryClientOptions; readonly world: RegistryWorld }> {
  const { terminal, world } = context
  const { clock, http } = world
  if (!http) throw new Error('HTTP is not available in a simulation')

  const { SLUICE_REGISTRY, SLUICE_REGISTRY_TOKEN: token } = terminal.environment
  const url =
    flags.registry ??
    (SLUICE_REGISTRY || (await defaultServiceUrl(context, flags, 'registry', REGISTRY_DEFAULT, scope)))
  const profile = await serviceLogin(context, flags, url, scope)
  const [ca = profile.ca, cert, key] = [flags.registryCa, flags.registryCert, flags.registryKey].map(
    (path) => {
      const pem = path === undefined ? undefined : world.readFile?.(path)
      if (pem === null) throw new Error(`cannot read ${path}: no such file`)
      return pem
    },
  )
  return {
    options: {
      url,
      auth: token ? { token } : undefined,
      ssl: ca || cert || key ? { ca, cert, key } : undefined,
      retries: RETRIES,
    },
    world: { clock, http: profile.login?.wrap(http) ?? http },
  }
}

export async function registryOf(
  context: CliContext,
  flags: RegistryFlags,
  scope: LoginScope = 'named',
): Promise<RegistryClient> {
  const { options, world } = await readRegistryAccess(context, flags, scope)
  return new RegistryClient(options, world)
}
