/** A sample of the generated applications, against Kafka's recorded outcomes. `npm run interop -- applications` runs all. */
import { expect, it } from 'vitest'
import { generate } from './generate.ts'
import { hasStep, range } from './program.ts'
import { judgeAny } from './programs.ts'
import { readRecording } from './recordings.ts'
import { runAll, sluiceStarter } from './run-all.ts'
import { generateService } from './services/service.ts'

const quickPrograms = range(200)
  .map((index) => generate('kafkajs', index + 1))
  .filter((program) => program.application.timing === 'quick' && !hasStep(program, 'restart', 'crash'))

const quickOn = (nodes: number, count: number) =>
  quickPrograms.filter((program) => program.nodes === nodes).slice(0, count)

it.each([
  { name: 'six consumers on one node', programs: quickOn(1, 6) },
  { name: 'three consumers on three nodes', programs: quickOn(3, 3) },
  // One pauses a group and shares its client id, and the other is an exactly-once stage that adds a topic.
  { name: 'two services on three nodes', programs: [7, 30].map(generateService) },
])(
  'gives $name what Kafka gave them',
  async ({ programs }) => {
    const outcomes = await runAll(programs, sluiceStarter({}), { concurrency: 6 })

    const differences = programs.flatMap((program) =>
      judgeAny(program, readRecording(program), outcomes.get(program.name)).map((one) => ({
        program: program.name,
        ...one,
      })),
    )
    expect({ count: outcomes.size, differences }).toEqual({ count: programs.length, differences: [] })
  },
  300_000,
)
