/** Loads the key and trust stores that a connector's config names. */
import { readFile } from 'node:fs/promises'
import type { TlsClientOptions } from '../../../../runtime/tls.ts'
import type { PluginContext, Properties } from '../../api/index.ts'

/** `properties` are Kafka's `ssl.*` configs. The files must be in the worker's allowed directories. */
export async function loadTls(properties: Properties, context: PluginContext): Promise<TlsClientOptions> {
  const files = new Map<string, Buffer>()
  for (const name of ['ssl.keystore.location', 'ssl.truststore.location']) {
    const path = properties[name]?.trim()
    if (path) files.set(path, await readFile(await context.resolvePath(path, 'key-store')))
  }
  const { clientTlsOptions } = await import('../../../../security/tls/client-options.ts')
  return await clientTlsOptions(new Map(Object.entries(properties)), (path) => files.get(path) ?? null)
}
