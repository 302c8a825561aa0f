/** Keeps the passwords of connectors out of responses, traces and logs. */

import { isPlaceholder } from '../common/config/config-providers.ts'

type Properties = Readonly<Record<string, string>>

export const HIDDEN = '[hidden]'
/** The problem of a value that `restore` has left hidden. */
export const STILL_HIDDEN = `replace ${HIDDEN} with the password. The stored one is not kept if you change this value, or where or how it is sent`

/** For the keys that no definition declares, such as those of clients and converters. */
const SECRET_NAME =
  /(password|passphrase|secret|secret\.(access\.)?key|token|jaas\.config|user\.info|keystore\.key|api\.key)$|^iceberg\.catalog\.header\./i
/** In a query, only `&` ends a value. */
const IN_URL =
  /(?<=:\/\/[^/:@\s]{0,256}:)[^/\s]{1,1024}(?=@)|(?<=[?&][a-z]{0,40}password=)[^&]+|(?<=;[a-z]{0,40}password=)[^&;\s]+/gi
/** Replacing a shorter text would garble messages, and reveal it by where it is missing. */
const SCRUBBED_LENGTH_MIN = 4

/**
 * The keys that decide where or how a secret is sent. The separator splits the HTTP sink's secret headers, so a validation with
 * another one would confirm a guessed part of them.
 */
const ADDRESS_NAME =
  /url|host|endpoint|server|region|\b(port|uri)|security\.protocol|^connector\.class$|^header\.separator$/i
/** Lets `dbPort` and `db_port` match, but not `report`. */
const WORD_BREAK = /_|(?<=[a-z])(?=Port|Uri|URI)/g

export class ConnectorSecrets {
  readonly #declared: ReadonlySet<string>

  /** `declared` has the keys that the plugins declare as passwords. */
  constructor(declared: Iterable<string>) {
    this.#declared = new Set(declared)
  }

  hide(name: string, text: string): string {
    if (text === '' || isPlaceholder(text)) return text
    return this.#isSecret(name)
      ? HIDDEN
      : text.replace(IN_URL, (secret) => (isPlaceholder(secret) ? secret : HIDDEN))
  }

  hideAll(properties: Properties): Properties {
    return Object.fromEntries(Object.entries(properties).map(([name, text]) => [name, this.hide(name, text)]))
  }

  /**
   * A client that reads a config, edits it and writes it back keeps the passwords that it could not see. It loses them if it changes
   * an address. Otherwise it could read them at a host of its own.
   */
  restore(submitted: Properties, stored: Properties): Properties {
    if (this.changesAddress(submitted, stored)) return submitted
    const hidden = this.hideAll(stored)
    return Object.fromEntries(
      Object.entries(submitted).map(([name, text]) => [
        name,
        hidden[name] === text ? (stored[name] ?? text) : text,
      ]),
    )
  }

  /** The keys whose `[hidden]` stands for no stored value, or for one that `restore` withholds because an address has changed. */
  findLost(submitted: Properties, stored: Properties): Map<string, 'not-stored' | 'address-changed'> {
    const lost = new Map<string, 'not-stored' | 'address-changed'>()
    for (const [name, text] of Object.entries(submitted)) {
      if (!text.includes(HIDDEN)) continue
      if (this.hide(name, stored[name] ?? '') !== text) lost.set(name, 'not-stored')
      else if (this.changesAddress(submitted, stored)) lost.set(name, 'address-changed')
    }
    return lost
  }

  changesAddress(submitted: Properties, stored: Properties): boolean {
    const hidden = this.hideAll(stored)
    return Object.keys({ ...stored, ...submitted }).some(
      (name) => ADDRESS_NAME.test(name.replace(WORD_BREAK, ' ')) && submitted[name] !== hidden[name],
    )
  }

  valuesIn(properties: Properties): string[] {
    return Object.entries(properties).flatMap(([name, text]) =>
      this.#isSecret(name) ? text : (text.match(IN_URL) ?? []),
    )
  }

  #isSecret(name: string): boolean {
    return this.#declared.has(name) || SECRET_NAME.test(name)
  }
}

/** Everyone knows these names, so hiding a part of one would reveal the secret. */
const CLASS_NAME = /\b((?:io\.debezium|io\.confluent|org\.apache\.kafka)(?:\.\w+)+)/

function hide(text: string, secret: string): string {
  if (!/^\w+$/.test(secret)) return text.replaceAll(secret, HIDDEN)
  return text
    .split(CLASS_NAME)
    .map((part, index) => (index % 2 === 1 ? part : part.replaceAll(secret, HIDDEN)))
    .join('')
}

export function scrub(text: string, secrets: readonly string[]): string {
  return secrets
    .map((secret) => secret.trim())
    .filter((secret) => secret.length >= SCRUBBED_LENGTH_MIN)
    .reduce(hide, text)
}
