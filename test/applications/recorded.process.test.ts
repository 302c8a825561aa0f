/** A sample of the generated applications, against Kafka's recorded outcomes. `npm run interop -- applications` runs all. */
import { expect, it } from 'vitest'
import { generate } from './generate.ts'
import { judge } from './judge.ts'
import { hasStep, range } from './program.ts'
import { readRecording } from './recordings.ts'
import { runAll, sluiceStarter } from './run-all.ts'

const quickPrograms = range(200)
  .map((index) => generate('kafkajs', index + 1))
  .filter((program) => program.application.timing === 'quick' && !hasStep(program, 'restart', 'crash'))

it.each([
  { nodes: 1, count: 6 },
  { nodes: 3, count: 3 },
])(
  'gives $count applications on $nodes nodes what Kafka gave them',
  async ({ nodes, count }) => {
    const programs = quickPrograms.filter((program) => program.nodes === nodes).slice(0, count)
    const outcomes = await runAll(programs, sluiceStarter({}), { concurrency: count })

    const differences = programs.flatMap((program) =>
      judge(program, readRecording(program), outcomes.get(program.name)).map((one) => ({
        program: program.name,
        ...one,
      })),
    )
    expect({ count: outcomes.size, differences }).toEqual({ count, differences: [] })
  },
  300_000,
)
