/**
 * Reloads a service's key and trust stores when their files change, as a broker does, and warns before a certificate expires.
 *
 * It updates the TLS options in place, so every client that holds them uses the new stores for its next connection. Open
 * connections are not touched. Stores that fail a check are refused and logged once, and the current ones stay.
 */

import { statSync } from 'node:fs'
import { messageOf } from '../../common/errors.ts'
import type { Clock, Timer } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import type { Log } from '../../runtime/log.ts'
import { readHostFile } from '../../runtime/node/files/host-files.ts'
import { secureContextOf } from '../../runtime/node/tls/secure-context.ts'
import { repeat } from '../../runtime/scheduling/waiting.ts'
import type { TlsClientOptions } from '../../runtime/tls.ts'
import {
  clientOptionsOf,
  type LoadedStores,
  loadStores,
  storesOf,
} from '../../security/tls/client-options.ts'
import { ExpiryMonitor, NotYetValidError, validityError } from '../../security/tls/expiry-monitor.ts'
import { StorePoller, type StoreSnapshot, storeFilesOf } from '../../security/tls/store-snapshot.ts'

/** A pipe has its content only once, and opening it again would block the event loop. */
function isPipeOrDevice(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isFile() === false
}

function readStore(path: string): Buffer | null {
  if (isPipeOrDevice(path)) throw new Error('it is not a regular file')
  return readHostFile(path)
}

/** The configs that name the trust store of `options` as a file, if it is one that can be read again. */
export function trustStoreConfigsOf(options: TlsClientOptions): [string, string][] | null {
  const source = storesOf(options)?.snapshot.settings.trustStore
  if (!source || !('file' in source) || isPipeOrDevice(source.file)) return null
  return [
    ['ssl.truststore.location', source.file],
    ['ssl.truststore.password', source.password ?? ''],
  ]
}

class WatchedStores {
  readonly #options: TlsClientOptions
  readonly #clock: Clock
  readonly #log: Log
  readonly #fields: { readonly stores: string }
  readonly #poller: StorePoller | null
  readonly #expiry: ExpiryMonitor
  #stores: LoadedStores

  constructor(options: TlsClientOptions, stores: LoadedStores, clock: Clock, log: Log) {
    const files = storeFilesOf(stores.snapshot.settings)
    this.#options = options
    this.#stores = stores
    this.#clock = clock
    this.#log = log
    this.#fields = { stores: files.join(', ') }
    this.#poller = files.some(isPipeOrDevice) ? null : new StorePoller(readStore, stores.snapshot)
    this.#expiry = new ExpiryMonitor(log, this.#fields)
  }

  /** Resolves to whether the options have changed. */
  async poll(): Promise<boolean> {
    const changed = this.#poller?.poll(this.#clock.wallMs())
    const hasChanged = changed ? await this.#replace(changed) : false
    const { identity, trust } = this.#stores
    if (identity !== null) this.#expiry.check({ identity, trust }, this.#clock.wallMs())
    return hasChanged
  }

  async #replace(snapshot: StoreSnapshot): Promise<boolean> {
    try {
      const next = await loadStores(snapshot)
      const { identity, trust } = next
      if (identity !== null && identity.cert !== this.#stores.identity?.cert) {
        const error = validityError({ identity }, this.#clock.wallMs())
        if (error !== null) throw error
      }
      const options = clientOptionsOf(snapshot.settings, identity, trust)
      // It throws for a key that OpenSSL refuses.
      secureContextOf(options)

      this.#stores = next
      Object.assign(this.#options, options)
      const expires = identity && new Date(identity.chain[0].notAfterMs).toISOString()
      this.#log.info('Reloaded the TLS stores', { ...this.#fields, ...(expires && { expires }) })
      return true
    } catch (error) {
      if (error instanceof NotYetValidError) this.#poller?.retryAt(error.validFromMs)
      const fields = { ...this.#fields, reason: messageOf(error) }
      this.#log.error('Refused the new TLS stores; the current ones stay in use', fields)
      return false
    }
  }
}

export class TlsReloader {
  readonly #clock: Clock
  readonly #log: Log
  readonly #watched = new Map<TlsClientOptions, { stores: WatchedStores; onChange: () => void }>()
  #timer: Timer | null = null
  #isPolling = false

  constructor(clock: Clock, log: Log) {
    this.#clock = clock
    this.#log = log
  }

  /** Ignores options that were not loaded from `ssl.*` configs, and those that it watches already. */
  watch(options: TlsClientOptions | boolean | undefined, onChange = (): void => {}): void {
    if (typeof options !== 'object' || this.#watched.has(options)) return
    const loaded = storesOf(options)
    if (loaded === undefined) return
    this.#watched.set(options, {
      stores: new WatchedStores(options, loaded, this.#clock, this.#log),
      onChange,
    })
    this.#timer ??= repeat(this.#clock, limits.tlsPollMs, () => void this.#poll())
  }

  close(): void {
    this.#timer?.cancel()
  }

  async #poll(): Promise<void> {
    if (this.#isPolling) return
    this.#isPolling = true
    for (const { stores, onChange } of this.#watched.values()) if (await stores.poll()) onChange()
    this.#isPolling = false
  }
}
