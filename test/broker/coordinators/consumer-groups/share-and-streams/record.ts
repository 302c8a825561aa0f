/**
 * Records `kafka.json` from an empty single-node Kafka: `node test/broker/coordinators/consumer-groups/share-and-streams/record.ts PORT`.
 * Kafka needs the scenarios' `settings`, and for `share` and `streams` also `group.TYPE.assignment.interval.ms=0` and
 * `group.TYPE.assignor.offload.enable=false`.
 */
import { writeFileSync } from 'node:fs'
import { RawConnection } from '../../../../cluster/support/raw-connection.ts'
import { awaitCoordinators } from '../scenarios.ts'
import { scenarioNames, transcriptOf } from './scenarios.ts'

const raw = await RawConnection.open(Number(process.argv[2]))
await awaitCoordinators(raw)
const transcripts = {}
for (const name of scenarioNames) transcripts[name] = await transcriptOf(raw, name, 500)
writeFileSync(new URL('kafka.json', import.meta.url), `${JSON.stringify(transcripts, null, 2)}\n`)
raw.close()
