/** Builds the SASL mechanisms of a node's listeners, and its own credentials for other brokers, from the static configs. */
import type { MetadataImage } from '../../../coordination/metadata/image/image.ts'
import { scramSha256, scramSha512 } from '../../../protocol/scram-mechanisms.ts'
import type { UserScramCredentialRecord } from '../../../protocol/stored/metadata/config-records.ts'
import { limits } from '../../../runtime/limits.ts'
import type { World } from '../../../runtime/world.ts'
import { JAAS_FILE_CONFIG, JaasFile } from '../../../security/sasl/login-modules.ts'
import type { EndpointAccess } from '../../../security/sasl/oauth-endpoint.ts'
import { oauthBearerOptions } from '../../../security/sasl/oauth-login.ts'
import { passwordOptions } from '../../../security/sasl/password-login.ts'
import { refusePluginClasses } from '../../../security/sasl/plugin-classes.ts'
import { parseSaslMechanism, type SaslOptions } from '../../../security/sasl/sasl-options.ts'
import { usesSasl } from '../../../security/security-protocol.ts'
import { readSmallFile } from '../../../storage/atomic-file.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { ListenerSasl, SaslServer } from '../listener-security.ts'
import { TokenSigner } from '../token-signer.ts'
import { initialUserRecords } from './initial-users.ts'
import { OAuthBearerServer } from './oauthbearer-server.ts'
import { openTokenValidator } from './oauthbearer-settings.ts'
import { PasswordCheckQueue } from './password-check-queue.ts'
import { PlainServer } from './plain-server.ts'
import { plainSettings } from './plain-settings.ts'
import { enabledMechanisms, MechanismSettings } from './sasl-settings.ts'
import { ScramCredentialStore } from './scram-credential-store.ts'
import { ScramPasswordVerifier } from './scram-password-verifier.ts'
import { ScramServer } from './scram-server.ts'
import { TokenCredentialStore } from './token-credential-store.ts'

export interface BrokerSasl extends ListenerSasl {
  /** Null unless the inter-broker listener uses SASL. */
  readonly interBroker: SaslOptions | null
  /** What the controller writes if the cluster has never had a SCRAM user. */
  readonly initialUsers: readonly UserScramCredentialRecord[]
  close(): void
}

type SaslWorld = World & EndpointAccess

interface Mechanism {
  createServer(address: string): SaslServer
  close?(): void
}

/** What the mechanisms of all listeners share. */
interface MechanismContext {
  readonly config: BrokerConfig
  readonly world: SaslWorld
  readonly image: () => MetadataImage
  readonly signer: TokenSigner | null
  readonly passwordChecks: PasswordCheckQueue
}

const INTER_BROKER_MECHANISM = 'sasl.mechanism.inter.broker.protocol'

/** Rejects with a message for the operator if a config is invalid. `image` is first called at a login. */
export async function openBrokerSasl(
  config: BrokerConfig,
  nodeWorld: World,
  image: () => MetadataImage,
): Promise<BrokerSasl> {
  const world: SaslWorld = { ...nodeWorld, readFile: (path) => readSmallFile(nodeWorld.disk, path) }
  const listeners = listenerSettings(config, world)
  const interBroker = interBrokerOptions(config, listeners, world)
  const initialUsers = await initialUserRecords(config.statics, world.random)
  const signer = TokenSigner.of(config.statics)
  const passwordChecks = new PasswordCheckQueue(limits.passwordChecksWaitingMax)
  const context: MechanismContext = { config, world, image, signer, passwordChecks }

  const mechanisms = new Map<string, Map<string, Mechanism>>()
  const close = (): void => {
    passwordChecks.clear()
    for (const byName of mechanisms.values()) for (const mechanism of byName.values()) mechanism.close?.()
  }
  try {
    for (const [listener, enabled] of listeners) {
      const byName = new Map<string, Mechanism>()
      mechanisms.set(listener, byName)
      for (const settings of enabled) byName.set(settings.mechanism, await openMechanism(settings, context))
    }
  } catch (error) {
    close()
    throw error
  }

  return {
    interBroker,
    initialUsers,
    close,
    mechanismsOf: (listener) => [...(mechanisms.get(listener)?.keys() ?? [])],
    createServer(listener, name, address) {
      const mechanism = mechanisms.get(listener)?.get(name)
      if (mechanism === undefined) throw new Error(`Listener ${listener} does not enable ${name}`)
      return mechanism.createServer(address)
    },
  }
}

/** The enabled mechanisms of each SASL listener. */
function listenerSettings(config: BrokerConfig, world: SaslWorld): Map<string, MechanismSettings[]> {
  const { statics } = config
  const names = [...config.securityProtocols]
    .filter(([, protocol]) => usesSasl(protocol))
    .map(([name]) => name)
  const path = statics.get(JAAS_FILE_CONFIG)
  const jaasFile = path && names.length > 0 ? new JaasFile(path, world.readFile) : null
  return new Map(
    names.map((listener) => [
      listener,
      enabledMechanisms(statics, listener).map(
        (name) => new MechanismSettings(statics, jaasFile, listener, name),
      ),
    ]),
  )
}

async function openMechanism(
  settings: MechanismSettings,
  { config, world, image, signer, passwordChecks }: MechanismContext,
): Promise<Mechanism> {
  refusePluginClasses(settings.get)
  switch (settings.mechanism) {
    case 'PLAIN': {
      const hasTls = config.securityProtocols.get(settings.listener) === 'SASL_SSL'
      const { passwords, scramMechanisms } = plainSettings(settings, hasTls)
      const scramUsers =
        scramMechanisms && new ScramPasswordVerifier(scramMechanisms, image, passwordChecks, world.random)
      return { createServer: (address) => new PlainServer(passwords, scramUsers, address) }
    }
    case 'SCRAM-SHA-256':
    case 'SCRAM-SHA-512': {
      // SCRAM needs no login module, but a mistake in one is still reported.
      settings.login()
      const scram = settings.mechanism === scramSha256.name ? scramSha256 : scramSha512
      const credentials = new ScramCredentialStore(scram, image, world.random)
      const tokens = new TokenCredentialStore(scram, signer, image, world)
      return { createServer: () => new ScramServer(scram, credentials, tokens, world.random) }
    }
    case 'OAUTHBEARER': {
      const validator = await openTokenValidator(settings, world)
      return { createServer: () => new OAuthBearerServer(validator), close: () => validator.close() }
    }
  }
}

function interBrokerOptions(
  config: BrokerConfig,
  listeners: ReadonlyMap<string, readonly MechanismSettings[]>,
  world: SaslWorld,
): SaslOptions | null {
  const endpoint =
    config.listeners.find(({ name }) => name === config.interBrokerListener) ?? config.listeners[0]
  const enabled = listeners.get(endpoint?.name ?? '')
  if (enabled === undefined) return null
  const configured = config.statics.get(INTER_BROKER_MECHANISM)
  // Kafka's default is GSSAPI, which no listener can enable.
  const name = configured ? parseSaslMechanism(INTER_BROKER_MECHANISM, configured) : enabled[0]?.mechanism
  const settings = enabled.find(({ mechanism }) => mechanism === name)
  if (settings === undefined)
    throw new Error(
      `${INTER_BROKER_MECHANISM}: the inter-broker listener ${endpoint?.name} does not enable ${name}; add it to sasl.enabled.mechanisms`,
    )
  if (settings.mechanism === 'OAUTHBEARER') return oauthBearerOptions(settings.get, settings.login(), world)
  return passwordOptions(
    settings.mechanism,
    settings.requireLogin('with the username and password for other brokers'),
  )
}
