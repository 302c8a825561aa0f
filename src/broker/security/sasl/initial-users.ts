/**
 * `sasl.scram.initial.users`: the first SCRAM users of a cluster, in the syntax of kafka-storage's `--add-scram`
 * (KIP-900), separated by semicolons. The value is secret, so errors give the number of an entry and never quote it.
 */
import { credentialProblem } from '../../../coordination/scram/alter-credentials.ts'
import { DECOY_SECRET_BYTES, decoySecretRecord } from '../../../coordination/scram/credentials.ts'
import {
  SCRAM_ITERATIONS_MIN,
  type ScramMechanism,
  scramMechanismByName,
} from '../../../protocol/scram-mechanisms.ts'
import type { UserScramCredentialRecord } from '../../../protocol/stored/metadata/config-records.ts'
import type { Random } from '../../../runtime/random.ts'
import { deriveKeys, randomSalt, saltPassword } from '../../../security/sasl/scram-keys.ts'

interface Entry {
  readonly mechanism: ScramMechanism
  readonly fields: ReadonlyMap<string, string>
}

export const INITIAL_USERS_CONFIG = 'sasl.scram.initial.users'

const ENTRIES_MAX = 1_000
const FIELDS = ['name', 'password', 'iterations', 'salt', 'saltedpassword']
const ENTRY_START = /\s*([\w-]+)\s*=\s*\[/y
const FIELD = /\s*(\w+)\s*=\s*(?:"([^"]*)"\s*|([^",\]]*))(,|\]\s*(?:;\s*|$))/y
const SYNTAX =
  'expected SCRAM-SHA-512=[name=NAME,password=PASSWORD], with double quotes around a value that contains "," or "]"'

function invalidEntry(index: number, problem: string): Error {
  return new Error(`${INITIAL_USERS_CONFIG}: entry ${index + 1}: ${problem}`)
}

export function parseInitialUsers(text: string): Entry[] {
  const entries: Entry[] = []
  let offset = 0
  const consume = (pattern: RegExp): RegExpExecArray => {
    pattern.lastIndex = offset
    const found = pattern.exec(text)
    if (found === null) throw invalidEntry(entries.length, SYNTAX)
    offset = pattern.lastIndex
    return found
  }
  while (offset < text.length) {
    if (entries.length === ENTRIES_MAX)
      throw invalidEntry(entries.length, `at most ${ENTRIES_MAX} are allowed`)
    const mechanism = scramMechanismByName(consume(ENTRY_START)[1] ?? '')
    if (mechanism === undefined)
      throw invalidEntry(entries.length, 'the mechanism must be SCRAM-SHA-256 or SCRAM-SHA-512')
    const fields = new Map<string, string>()
    for (let terminator = ','; terminator === ',';) {
      const [, written = '', quoted, bare = '', end = ''] = consume(FIELD)
      const name = written.toLowerCase()
      if (!FIELDS.includes(name) || fields.has(name))
        throw invalidEntry(entries.length, `a field is repeated, or is not one of ${FIELDS.join(', ')}`)
      fields.set(name, quoted ?? bare.trim())
      terminator = end
    }
    entries.push({ mechanism, fields })
  }
  return entries
}

/** Returns no records if the config is unset. */
export async function initialUserRecords(
  statics: ReadonlyMap<string, string>,
  random: Random,
): Promise<UserScramCredentialRecord[]> {
  const records: UserScramCredentialRecord[] = []
  for (const [index, entry] of parseInitialUsers(statics.get(INITIAL_USERS_CONFIG)?.trim() ?? '').entries()) {
    const record = await deriveRecord(entry, random).catch((error: Error) => {
      throw invalidEntry(index, error.message)
    })
    if (records.some(({ name, mechanism }) => name === record.name && mechanism === record.mechanism))
      throw invalidEntry(index, 'an earlier entry has the same name and mechanism')
    records.push(record)
  }
  return records.length === 0 ? [] : [decoySecretRecord(random.bytes(DECOY_SECRET_BYTES)), ...records]
}

async function deriveRecord(
  { mechanism, fields }: Entry,
  random: Random,
): Promise<UserScramCredentialRecord> {
  const password = fields.get('password')
  const salted = base64Field(fields, 'saltedpassword')
  if (Boolean(password) === (salted !== undefined) || (salted !== undefined && !fields.has('salt')))
    throw new Error('expected either a password, or a salt and a saltedpassword')
  const iterations = Number(fields.get('iterations') ?? SCRAM_ITERATIONS_MIN)
  if (!Number.isInteger(iterations)) throw new Error('iterations is not an integer')
  const salt = base64Field(fields, 'salt') ?? randomSalt(random)
  const credential = { name: fields.get('name') ?? '', mechanism: mechanism.id, iterations, salt }
  // Validate first: the iteration count decides how long the hashing takes.
  const problem = credentialProblem({
    ...credential,
    saltedPassword: salted ?? Buffer.alloc(mechanism.keyBytes),
  })
  if (problem !== undefined) throw new Error(problem.errorMessage ?? '')
  const saltedPassword = salted ?? (await saltPassword(mechanism, password ?? '', salt, iterations))
  return { ...credential, ...deriveKeys(mechanism, saltedPassword) }
}

function base64Field(fields: Entry['fields'], name: string): Buffer | undefined {
  const text = fields.get(name)
  if (text === undefined) return undefined
  if (!/^[A-Za-z0-9+/]+={0,2}$/.test(text)) throw new Error(`${name} is not Base64`)
  return Buffer.from(text, 'base64')
}
