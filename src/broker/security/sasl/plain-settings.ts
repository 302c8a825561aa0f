/** Where PLAIN finds the users of a listener: in a JAAS login module, among the SCRAM users, or both. */
import { type ScramMechanism, scramSha256, scramSha512 } from '../../../protocol/scram-mechanisms.ts'
import type { MechanismSettings } from './sasl-settings.ts'

const SCRAM_USERS_CONFIG = 'sasl.plain.scram.users.enable'
const USER_OPTION = 'user_'

interface PlainSettings {
  /** The passwords of the JAAS module, by user name. */
  readonly passwords: ReadonlyMap<string, string>
  /** The mechanisms whose credentials PLAIN accepts. Null if it accepts none. */
  readonly scramMechanisms: readonly ScramMechanism[] | null
}

export function plainSettings(settings: MechanismSettings, hasTls: boolean): PlainSettings {
  const passwords = new Map<string, string>()
  for (const [option, password] of settings.login()?.options ?? [])
    if (option.startsWith(USER_OPTION)) passwords.set(option.slice(USER_OPTION.length), password)

  const { name, value } = settings.get(SCRAM_USERS_CONFIG) ?? { name: SCRAM_USERS_CONFIG, value: 'false' }
  if (!/^(true|false)$/i.test(value))
    throw new Error(`${name}: ${JSON.stringify(value)} is neither true nor false`)
  const isEnabled = value.toLowerCase() === 'true'
  if (isEnabled && hasTls) return { passwords, scramMechanisms: scramMechanismsOf(settings) }

  // Without a prefix, the config may be meant for the node's other listeners.
  if (isEnabled && (name !== SCRAM_USERS_CONFIG || passwords.size === 0))
    throw new Error(
      `${name}: listener ${settings.listener} has no TLS, so PLAIN would expose the passwords of the SCRAM users; map it to SASL_SSL, or remove PLAIN from its sasl.enabled.mechanisms`,
    )
  if (passwords.size === 0) {
    const alternative = hasTls ? ` (or ${SCRAM_USERS_CONFIG}=true for the users of \`sluice user\`)` : ''
    const { origin } = settings.requireLogin(`with the users of PLAIN${alternative}`)
    throw new Error(`${origin}: PLAIN has no users; add user_NAME="PASSWORD" for each${alternative}`)
  }
  return { passwords, scramMechanisms: null }
}

/**
 * Kafka's tools change or delete one mechanism's credential at a time. The credential of a mechanism that the listener
 * does not enable may therefore hold a password that the operator believes to be revoked.
 */
function scramMechanismsOf({ listenerMechanisms }: MechanismSettings): ScramMechanism[] {
  const enabled = [scramSha512, scramSha256].filter(({ name }) => listenerMechanisms.includes(name))
  return enabled.length > 0 ? enabled : [scramSha512]
}
