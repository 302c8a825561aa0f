/** A cluster with something to lose, and ways to run a command as a script, as a person and from a printed line. */
import { onTestFinished } from 'vitest'
import { startSimulation } from '../../../src/embedded/start-simulation.ts'
import { AUTHORIZER } from '../apply/support.ts'
import { sluiceIn, streamOf } from '../simulated-terminal.ts'

const STATE_COMMANDS = [
  'export',
  'topic describe orders -o json',
  'group describe billing audit -o json',
  'config describe  -t broker',
  'config describe 1 -t broker',
]

/** Splits a line as a shell does, for words that are plain or in single quotes. */
export function shellWords(line: string): string[] {
  return line.match(/(?:'[^']*'|\\'|[^\s'])+/g).map((word) => word.replace(/'([^']*)'|\\(')/g, '$1$2'))
}

export function undoCommands(errors: string): string[][] {
  const [, lines = ''] = /^To undo this:(.*(?:\n {2}sluice.*)*)/m.exec(errors) ?? []
  return lines.match(/sluice .*/g)?.map((line) => shellWords(line).slice(1)) ?? []
}

/** The overrides of a terminal at which a person gives these answers in turn. */
export function person(...answers: string[]) {
  const questions = []
  const readLine = async (question) => answers[questions.push(question) - 1] ?? ''
  return { outputIsTerminal: true, readLine, questions }
}

/** `orders` has 10 records in each of two partitions. Group `billing` has read 4 and 10 of them, and `audit` all. */
/** A wait grows by itself. */
export const withoutWaits = (json: string) => json.replace(/"waitMs": \d+/g, '')

export async function startShop(options = {}) {
  const world = await startSimulation({
    topics: [{ name: 'orders', partitions: 2 }],
    configs: AUTHORIZER,
    ...options,
  })
  onTestFinished(() => world[Symbol.asyncDispose]())
  const sluice = (words, overrides = {}, input = '') => sluiceIn(world, words, streamOf(input), overrides)
  const must = async (words, input = '') => {
    const result = await sluice(words, {}, input)
    if (result.exitCode !== 0) throw new Error(`${words}: ${result.errors}`)
    return result
  }
  const produce = (partition, count) =>
    must(`produce orders --partition ${partition}`, 'a record\n'.repeat(count))

  for (const partition of [0, 1]) await produce(partition, 10)
  await must('group reset billing --offsets orders:0=4,1=10 --execute')
  await must('group reset audit -t orders --to latest --execute')

  async function state(): Promise<string[]> {
    const outputs = []
    for (const words of STATE_COMMANDS) outputs.push(withoutWaits((await sluice(words)).output))
    return [...outputs, ...(await sluice('group list')).output.match(/^\S+/gm)]
  }
  return { world, sluice, must, produce, state }
}
