/**
 * Compares `sluice/serde` and the registry with other implementations, which it installs in the temporary directory.
 * It needs Java, Maven, Python and the package registries.
 *
 *   npm run interop -- serde [avro] [protobuf] [clients] [readable] [public]
 */
import { compareWithJava } from '../support/serde/avro-oracle.ts'
import { exchangeWithConfluent } from '../support/serde/confluent-clients.ts'
import { compareWithBuf } from '../support/serde/protobuf-oracle.ts'
import { usePublicProtos } from '../support/serde/public-protos.ts'
import { readWithPython } from '../support/serde/readable.ts'

const CHECKS = {
  avro: compareWithJava,
  protobuf: compareWithBuf,
  clients: exchangeWithConfluent,
  readable: readWithPython,
  public: usePublicProtos,
}

for (const name of process.argv.length > 2 ? process.argv.slice(2) : Object.keys(CHECKS)) {
  if (!Object.hasOwn(CHECKS, name))
    throw new Error(`Unknown check ${name}: use ${Object.keys(CHECKS).join(', ')}`)
  if (!(await CHECKS[name]())) process.exitCode = 1
}
