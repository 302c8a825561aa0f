/** Runs one query with the default options until SIGTERM. Its arguments are those of the Java program. */
import { Streams } from 'sluice/streams'
import { topologyOf } from './queries.ts'

const [query, bootstrap, applicationId, output, stateDir] = process.argv.slice(2)
const streams = new Streams(topologyOf(query, output), { applicationId, client: { bootstrap }, stateDir })
process.once('SIGTERM', () => void streams.close())
await streams.run()
