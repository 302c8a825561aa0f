/** The survey's rows of the CLI. Each time includes the program's start. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { httpClient } from '../../../test/services/support.ts'
import { type Case, type Lab, orderOf, recordOf, timed, times } from './lab.ts'

const SCHEMA = JSON.stringify({
  type: 'record',
  name: 'Order',
  fields: Object.entries({ id: 'long', customer: 'string', amount: 'double', note: 'string' }).map(
    ([name, type]) => ({ name, type }),
  ),
})

function fileOf(lab: Lab, lines: string[]): string {
  const path = lab.newPath()
  writeFileSync(path, `${lines.join('\n')}\n`)
  return path
}

/** The command must print at least this many lines. */
const printing = (lab: Lab, words: string, lines: number) => () =>
  timed(async () => assert.ok((await lab.cli(words)).split('\n').length > lines))

const produce = (
  name: string,
  linesOf: (orders) => string[],
  flagsOf: (lab: Lab) => Promise<string>,
): Case => ({
  name,
  baseline: 'From JSON lines, unchanged',
  size: 20_000,
  async prepare(lab, size) {
    const orders = times(size, orderOf)
    const producing =
      (lines: string[], flags: string, file = fileOf(lab, lines)) =>
      async () => {
        const topic = await lab.topic(0, 1)
        const ms = await timed(() => lab.cli(`produce ${topic} -f ${file} ${flags}`.trim()))
        assert.equal((await lab.client.admin.listOffsets([topic], 'latest'))[0].offset, size)
        return ms
      }
    return { run: producing(linesOf(orders), await flagsOf(lab)), baseline: producing(jsonLines(orders), '') }
  },
})

const jsonLines = (orders) => orders.map((order) => JSON.stringify(order))
const csvLines = (orders) => [Object.keys(orders[0]), ...orders.map(Object.values)].map(String)

async function schemaFlags(lab: Lab): Promise<string> {
  const { url } = await lab.service('registry')
  await httpClient(url)('POST /subjects/order/versions', { schema: SCHEMA })
  return `--registry ${url} --value-schema order --value-encoding readable`
}

const consume = (flags: string): Case => ({
  name: `CLI: consume ${flags.split(' ')[0]}`,
  baseline: 'Printing all records',
  size: 20_000,
  async prepare(lab, size) {
    const topic = await lab.topic(size)
    return {
      run: printing(lab, `consume ${topic} ${flags}`, 1),
      baseline: printing(lab, `consume ${topic}`, size),
    }
  },
})

export const cliCases: Case[] = [
  produce('CLI: produce from CSV', csvLines, async () => '-i csv'),
  produce('CLI: produce with an Avro schema', jsonLines, schemaFlags),
  consume('--search customer-999'),
  consume('--filter value.amount>49.9'),
  {
    name: 'CLI: apply a config to topics',
    baseline: 'Listing them',
    size: 60,
    async prepare(lab, size) {
      const names = times(size, () => lab.newName())
      await lab.client.admin.createTopics(names.map((name) => ({ name })))
      let days = 7
      const run = () => {
        const configs = { 'retention.ms': `${++days}d` }
        const file = fileOf(lab, [JSON.stringify({ topics: names.map((name) => ({ name, configs })) })])
        return printing(lab, `apply -f ${file} --execute`, size)()
      }
      return { run, baseline: printing(lab, 'topic list', size) }
    },
  },
  {
    name: 'CLI: list groups with their lag as time',
    baseline: 'Listing topics',
    size: 100,
    async prepare(lab, size) {
      const topic = await lab.topic(9_000, 6)
      const offsetsOf = (offset: number) => times(6, (partition) => ({ topic, partition, offset }))
      for (let index = 0; index < size; index++)
        await lab.client.admin.alterGroupOffsets(`g${index}`, offsetsOf(index))
      return { run: printing(lab, 'group list', size), baseline: printing(lab, 'topic list', 1) }
    },
  },
  {
    name: 'CLI: list dead letters',
    baseline: 'Printing their records',
    size: 500,
    async prepare(lab, size) {
      const topic = await lab.topic(size, 1, (offset) => ({
        ...recordOf(offset),
        headers: {
          'sluice.source.topic': 'orders',
          'sluice.source.partition': '0',
          'sluice.source.offset': `${offset}`,
        },
      }))
      return {
        run: printing(lab, `dlq list ${topic}`, size),
        baseline: printing(lab, `consume ${topic}`, size),
      }
    },
  },
]
