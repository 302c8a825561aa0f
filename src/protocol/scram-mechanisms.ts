/** The SCRAM mechanisms, with their ids in requests and metadata records (KIP-554). */

export interface ScramMechanism {
  readonly id: number
  readonly name: 'SCRAM-SHA-256' | 'SCRAM-SHA-512'
  readonly hash: 'sha256' | 'sha512'
  /** The size of the hash, and so of the salted password, the keys and the proof. */
  readonly keyBytes: number
}

export const scramSha256: ScramMechanism = { id: 1, name: 'SCRAM-SHA-256', hash: 'sha256', keyBytes: 32 }
export const scramSha512: ScramMechanism = { id: 2, name: 'SCRAM-SHA-512', hash: 'sha512', keyBytes: 64 }
export const scramMechanisms: readonly ScramMechanism[] = [scramSha256, scramSha512]

/** The iteration counts that Kafka stores. The minimum is also the default. */
export const SCRAM_ITERATIONS_MIN = 4096
export const SCRAM_ITERATIONS_MAX = 16_384

export function scramMechanismById(id: number): ScramMechanism | undefined {
  return scramMechanisms.find((mechanism) => mechanism.id === id)
}

/** Accepts any letter case. */
export function scramMechanismByName(name: string): ScramMechanism | undefined {
  return scramMechanisms.find((mechanism) => mechanism.name === name.toUpperCase())
}
