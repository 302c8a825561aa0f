/** The object store of a node, and the key of its backups. */
import { messageOf } from '../../common/errors.ts'
import { parseStoreUrl } from '../../runtime/objects/object-store.ts'
import { parseStoreOptions } from '../../runtime/objects/store-options.ts'
import type { BrokerConfig } from './broker-config.ts'

type ReadFile = (path: string) => Buffer | null

/** Throws an error that never quotes the file. */
export function readBackupKey(path: string, readFile: ReadFile): Buffer {
  const text = readFile(path)?.toString().trim()
  if (text === undefined) throw new Error(`${path} does not exist`)
  if (!/^[A-Za-z0-9+/]{43}=?$/.test(text))
    throw new Error(`${path} must hold 32 bytes in base64, as \`openssl rand -base64 32\` prints them`)
  return Buffer.from(text, 'base64')
}

export function checkEndpoint(endpoint: string): void {
  const url = URL.canParse(endpoint) ? new URL(endpoint) : null
  if (url === null || !/^https?:$/.test(url.protocol) || url.username !== '' || url.password !== '')
    throw new Error('expected an http or https URL without a login')
}

export function objectStoreConfig(
  statics: ReadonlyMap<string, string>,
  readFile: ReadFile,
  problems: string[],
): Pick<BrokerConfig, 'objectStore' | 'backupKey' | 'tiersLogs'> {
  const text = (name: string): string | undefined => statics.get(name)?.trim() || undefined
  const checked = <T>(name: string, parse: (value: string) => T): T | null => {
    const value = text(name)
    try {
      return value === undefined ? null : parse(value)
    } catch (error) {
      problems.push(`${name}: ${messageOf(error)}`)
      return null
    }
  }
  checked('object.store.url', parseStoreUrl)
  checked('object.store.endpoint', checkEndpoint)
  const backupKey = checked('backup.key.file', (path) => readBackupKey(path, readFile))

  const url = text('object.store.url')
  const isOn = (name: string): boolean => text(name)?.toLowerCase() === 'true'
  const tiersLogs = isOn('remote.log.storage.system.enable')
  for (const name of ['backup.enable', 'remote.log.storage.system.enable'])
    if (url === undefined && isOn(name))
      problems.push(`${name}=true needs object.store.url, such as s3://BUCKET/PREFIX`)

  const options = parseStoreOptions(text, problems)
  return { objectStore: url === undefined ? null : { ...options, url }, backupKey, tiersLogs }
}
