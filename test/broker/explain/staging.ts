/** Stages causes in a simulated cluster, and reads what `sluice explain` says about them. */
import { expect } from 'vitest'
import { Client } from '../../../src/client/index.ts'
import { sluiceIn } from '../../cli/simulated-terminal.ts'

export async function explained(world, words: string) {
  const { output, errors } = await sluiceIn(world, `explain ${words} -o json`)
  expect(errors).toBe('')
  return JSON.parse(output)
}

export const causesOf = (list) => list.map(({ cause }) => cause)

export async function write(world, topic: string, count: number, record = {}) {
  const producer = new Client(world.client()).producer()
  const send = () => producer.send(topic, { value: 'x', partition: 0, timestampMs: world.nowMs, ...record })
  await world.settled(Promise.all(Array.from({ length: count }, send)))
  await world.settled(producer.close())
}

export async function run(world, words: string) {
  expect(await sluiceIn(world, words)).toMatchObject({ exitCode: 0 })
}
