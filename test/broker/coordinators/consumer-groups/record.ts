/**
 * Records `kafka.json` from an empty single-node Kafka: `node test/broker/coordinators/consumer-groups/record.ts PORT`. Kafka needs the
 * scenarios' `settings`, `group.consumer.assignment.interval.ms=0` and `group.consumer.assignor.offload.enable=false`.
 */
import { writeFileSync } from 'node:fs'
import { RawConnection } from '../../../cluster/support/raw-connection.ts'
import { awaitCoordinators, scenarios, transcriptOf } from './scenarios.ts'

const raw = await RawConnection.open(Number(process.argv[2]))
await awaitCoordinators(raw)
const transcripts = {}
for (const name of Object.keys(scenarios)) transcripts[name] = await transcriptOf(raw, name, 1_000)
writeFileSync(new URL('kafka.json', import.meta.url), `${JSON.stringify(transcripts, null, 2)}\n`)
raw.close()
