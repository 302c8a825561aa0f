/** Looks up SCRAM credentials in the metadata image. */
import { type ScramMechanism, scramMechanisms, scramSha512 } from '../../protocol/scram-mechanisms.ts'
import type { UserScramCredentialRecord } from '../../protocol/stored/metadata/config-records.ts'
import { scramUserKey } from '../metadata/image/apply-configs.ts'
import type { MetadataImage } from '../metadata/image/image.ts'

/**
 * Brokers invent salts for unknown users. An invented salt that differed between brokers, or changed at a restart,
 * would show that the user does not exist. So the cluster stores one secret for them, as the salt of a credential
 * with the empty name, which no request can name. It outlives the last user, and so also records that the
 * cluster has had users.
 */
const DECOY_USER = { name: '', mechanism: scramSha512.id }

export const DECOY_SECRET_BYTES = 32

export function credentialOf(
  image: MetadataImage,
  name: string,
  mechanism: ScramMechanism,
): UserScramCredentialRecord | undefined {
  if (name === DECOY_USER.name) return undefined
  return image.scramUsers.get(scramUserKey({ name, mechanism: mechanism.id }))
}

export function hasUser(image: MetadataImage, name: string): boolean {
  return scramMechanisms.some((mechanism) => credentialOf(image, name, mechanism) !== undefined)
}

export function allCredentials(image: MetadataImage): UserScramCredentialRecord[] {
  return [...image.scramUsers.values()].filter(({ name }) => name !== DECOY_USER.name)
}

/** Undefined until the first user is created. */
export function decoySecretOf(image: MetadataImage): Buffer | undefined {
  return image.scramUsers.get(scramUserKey(DECOY_USER))?.salt
}

export function decoySecretRecord(secret: Buffer): UserScramCredentialRecord {
  const none = Buffer.alloc(0)
  return { ...DECOY_USER, salt: secret, storedKey: none, serverKey: none, iterations: 0 }
}
