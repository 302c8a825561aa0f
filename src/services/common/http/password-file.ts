/** Jetty's password file, which Confluent's services use: `name: password[,role…]`, where the password may be `MD5:hex`. */

import { createHash, timingSafeEqual } from 'node:crypto'
import { parseProperties } from '../../../common/config/properties.ts'
import { messageOf } from '../../../common/errors.ts'
import { decodeText } from '../../../common/text-file.ts'

interface Account {
  /** The MD5 of the password, or its SHA-256 if the file has it in plain text. */
  readonly digest: Buffer
  readonly algorithm: 'md5' | 'sha256'
  readonly roles: readonly string[]
}

/** Compared with the password of an unknown user, so that the response takes as long as for a known one. */
const NO_ACCOUNT: Account = { digest: Buffer.alloc(32), algorithm: 'sha256', roles: [] }

function accountOf(value: string): Account {
  const [password = '', ...roles] = value.split(',').map((part) => part.trim())
  if (password === '') throw new Error('the password is empty')
  if (/^(OBF|CRYPT):/.test(password)) throw new Error('OBF and CRYPT passwords are not supported')
  if (!password.startsWith('MD5:'))
    return { digest: createHash('sha256').update(password).digest(), algorithm: 'sha256', roles }
  if (!/^MD5:[0-9a-fA-F]{32}$/.test(password)) throw new Error('expected 32 hexadecimal digits after MD5:')
  return { digest: Buffer.from(password.slice('MD5:'.length), 'hex'), algorithm: 'md5', roles }
}

export class PasswordFile {
  readonly #accounts = new Map<string, Account>()

  constructor(bytes: Buffer) {
    for (const { key, value, line } of parseProperties(decodeText(bytes))) {
      try {
        if (this.#accounts.has(key)) throw new Error('the user is listed twice')
        this.#accounts.set(key, accountOf(value))
      } catch (error) {
        throw new Error(`line ${line}: ${messageOf(error)}`)
      }
    }
    if (this.#accounts.size === 0) throw new Error('it lists no user')
  }

  /** Returns the user's roles, or null if the name or the password is wrong. */
  verify(username: string, password: string): readonly string[] | null {
    const account = this.#accounts.get(username) ?? NO_ACCOUNT
    const digest = createHash(account.algorithm).update(password).digest()
    return timingSafeEqual(digest, account.digest) ? account.roles : null
  }
}
