/** Parses the `object.store.` configs, which a broker reads from its config and the CLI from the environment. */
import { CHECKSUMS, ENCRYPTIONS, type ObjectStoreOptions } from './object-store.ts'

/** `text` returns undefined for a config that is not set. No problem quotes a value, because it may be a secret. */
export function parseStoreOptions(
  text: (name: string) => string | undefined,
  problems: string[],
): Omit<ObjectStoreOptions, 'url'> {
  const choice = <T extends string>(name: string, choices: readonly T[]): T | undefined => {
    const value = text(name)?.toLowerCase()
    const found = choices.find((one) => one.toLowerCase() === value)
    if (value !== undefined && found === undefined)
      problems.push(`${name}: expected one of ${choices.join(', ')}`)
    return found
  }

  const accessKeyId = text('object.store.access.key.id')
  const secretAccessKey = text('object.store.secret.access.key')
  const sessionToken = text('object.store.session.token')
  if ((accessKeyId === undefined) !== (secretAccessKey === undefined))
    problems.push('object.store.access.key.id and object.store.secret.access.key must be set together')
  if (sessionToken !== undefined && accessKeyId === undefined)
    problems.push('object.store.session.token needs object.store.access.key.id')

  const encryption = choice('object.store.sse', ENCRYPTIONS)
  const kmsKeyId = text('object.store.sse.kms.key.id')
  if (kmsKeyId !== undefined && !encryption?.startsWith('aws:kms'))
    problems.push('object.store.sse.kms.key.id needs object.store.sse=aws:kms')

  const pathStyle = text('object.store.path.style.access')
  return {
    endpoint: text('object.store.endpoint'),
    region: text('object.store.region'),
    usesPathStyle: pathStyle === undefined ? undefined : pathStyle.toLowerCase() === 'true',
    keys:
      accessKeyId && secretAccessKey
        ? { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) }
        : undefined,
    credentialsPath: text('object.store.credentials.path'),
    checksum: choice('object.store.checksum', CHECKSUMS),
    encryption,
    kmsKeyId,
  }
}
