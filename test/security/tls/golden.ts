/** What `record/main.ts` has recorded from keytool, openssl, Java 17 and Kafka 4.3. */
import { readFileSync } from 'node:fs'
import { gunzipSync } from 'node:zlib'

interface Golden {
  /** Base64, by file name. */
  readonly stores: Readonly<Record<string, string>>
  readonly subjects: readonly { readonly certificate: string; readonly name: string }[]
  /** A result that starts with "!" is the class of Kafka's exception. */
  readonly mappings: readonly { readonly rules: string; readonly name: string; readonly result: string }[]
}

export const golden: Golden = JSON.parse(
  gunzipSync(readFileSync(new URL('../../golden/tls.json.gz', import.meta.url))).toString(),
)
