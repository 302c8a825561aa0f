/** Seeds for the parsers of SASL messages and of JAAS configuration. */
import { JaasError, parseJaasConfig, parseJaasFile } from '../../../src/security/sasl/jaas.ts'
import { parseBearerMessage } from '../../../src/security/sasl/oauthbearer-messages.ts'
import { parsePlainMessage } from '../../../src/security/sasl/plain-messages.ts'
import {
  parseClientFinal,
  parseClientFirst,
  parseServerFinal,
  parseServerFirst,
} from '../../../src/security/sasl/scram-messages.ts'
import type { Seed } from './corpus.ts'

/** `parse` returns null to refuse its input. */
function seed(name: string, text: string, parse: (bytes: Buffer) => unknown): Seed {
  const decode: Seed['decode'] = (bytes) => {
    const value = parse(bytes)
    return value === null ? { ok: false } : { ok: true, value, position: bytes.length }
  }
  return { name, bytes: Buffer.from(text), decode }
}

function jaas(parse: (text: string) => unknown): (bytes: Buffer) => unknown {
  return (bytes) => {
    try {
      return parse(bytes.toString())
    } catch (error) {
      if (error instanceof JaasError) return null
      throw error
    }
  }
}

const MODULE = `org.apache.kafka.common.security.plain.PlainLoginModule required username=admin password='a\\'b\\101' user_zoë="x;y";`
const NONCE = 'rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0'

export const saslSeeds: readonly Seed[] = [
  seed('PLAIN', 'alice\0alice\0secret', parsePlainMessage),
  seed('SCRAM client-first', 'n,a=a=2Cb,n=a=2Cb,r=rOprNGfwEbeRWgbNEkqO,tokenauth=false', parseClientFirst),
  seed('SCRAM server-first', `r=${NONCE},s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096`, parseServerFirst),
  seed(
    'SCRAM client-final',
    `c=biws,r=${NONCE},x=y,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=`,
    parseClientFinal,
  ),
  seed('SCRAM server-final', 'v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=', parseServerFinal),
  seed(
    'OAUTHBEARER',
    'n,a=alice,\x01auth=Bearer eyJhbGciOiJub25lIn0.e30.\x01cluster=a b\x01\x01',
    parseBearerMessage,
  ),
  seed('JAAS config', MODULE, jaas(parseJaasConfig)),
  seed(
    'JAAS file',
    `// users\nKafkaServer {\n  ${MODULE}\n  /* b */ B optional;\n};\n"c.KafkaServer" {};`,
    jaas(parseJaasFile),
  ),
]
