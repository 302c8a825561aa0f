/**
 * Runs one program on kafkajs and on the replacement, and compares what it returns.
 *
 * Each run has a cluster of its own. With `KAFKA_BOOTSTRAP`, the programs that need no special cluster use that one.
 */

import { randomBytes } from 'node:crypto'
import kafkajs from 'kafkajs'
import createSocketFactory from 'kafkajs/src/network/socketFactory.js'
import { expect, vi } from 'vitest'
import { Client } from '../../../src/client/index.ts'
import { type StartOptions, startCluster } from '../../../src/embedded/testing.ts'
import * as replacement from '../../../src/kafkajs/index.ts'

export { kafkajs, replacement }

const LIBRARIES = { kafkajs, replacement }

export type Stage = ReturnType<typeof createStage>
type Program = (stage: Stage) => Promise<unknown>

/** Resolves with the first truthy result. */
export const until = (condition) => vi.waitUntil(condition, { timeout: 30_000, interval: 5 })

/** `{ value }` or `{ error }`, also for a synchronous throw. */
export async function outcomeOf(call: () => unknown) {
  try {
    return { value: await call() }
  } catch (error) {
    return { error }
  }
}

/** Their values vary between runs, so only their types are compared. */
const VARYING_ERROR_FIELDS = [
  'broker',
  'port',
  'retryTime',
  'correlationId',
  'createdAt',
  'sentAt',
  'pendingDuration',
]

/** Plain data without the run's prefix. An error becomes its classes and fields, because the messages differ. */
function comparable(value, library, prefix: string) {
  const convert = (inner) => comparable(inner, library, prefix)
  if (typeof value === 'string') return value.replaceAll(prefix, '')
  if (typeof value === 'function') return 'function'
  if (typeof value !== 'object' || value === null || Buffer.isBuffer(value)) return value
  if (Array.isArray(value)) return value.map(convert)
  if (!(value instanceof Error)) return Object.fromEntries(Object.entries(value).map(convert))

  const classes = Object.keys(library).filter(
    (name) => /^KafkaJS/.test(name) && value instanceof library[name],
  )
  const { message: _message, stack: _stack, helpUrl: _helpUrl, ...fields } = { ...value }
  for (const name of VARYING_ERROR_FIELDS) if (fields[name] !== undefined) fields[name] = typeof fields[name]
  return convert({ ...fields, name: value.name, classes: classes.sort(), cause: value.cause })
}

/** When kafkajs connects again at once, the end of its old socket would close the new one. */
function isolatedSocket(target) {
  const socket = createSocketFactory()(target)
  const end = socket.end.bind(socket)
  socket.end = () => end().removeAllListeners('end')
  return socket
}

function createStage(library: typeof kafkajs, cluster, prefix: string, cleanUps: (() => Promise<void>)[]) {
  const { brokers, ...security } = cluster?.clientOptions() ?? {
    brokers: process.env.KAFKA_BOOTSTRAP.split(','),
  }
  const client = new Client({ bootstrap: brokers, ...security })
  cleanUps.push(() => client.close())
  const logs = []
  const name = (text: string) => prefix + text

  return {
    library,
    /** Only for programs that pass options for it. */
    cluster,
    brokers,
    /** Sluice's own client, to arrange and inspect. */
    client,
    /** The entries of all loggers. */
    logs,
    /** A name for a topic, a group or a transactional id. The result shows it as `text`. */
    name,
    async createTopic(text = 'topic', partitions = 1, configs = {}) {
      await client.admin.createTopics([{ name: name(text), partitions, configs }])
      return name(text)
    },
    /** What it creates is disconnected after the program. */
    kafka(config = {}, { Kafka } = library) {
      const kafka = new Kafka({
        brokers,
        connectionTimeout: 20_000,
        ...structuredClone(security),
        logCreator: () => (entry) => logs.push(entry),
        ...(Kafka === kafkajs.Kafka && { socketFactory: isolatedSocket }),
        ...config,
      })
      for (const role of ['producer', 'consumer', 'admin'])
        kafka[role] = (...options) => {
          const created = Kafka.prototype[role].apply(kafka, options)
          cleanUps.push(() => created.disconnect())
          return created
        }
      return kafka
    },
  }
}

/** Returns the program's result on one library, in comparable form. */
export async function runOn(library: keyof typeof LIBRARIES, program: Program, options?: StartOptions) {
  const isExternal = options === undefined && process.env.KAFKA_BOOTSTRAP
  await using cluster = isExternal ? undefined : await startCluster(options)
  const prefix = `run${randomBytes(6).toString('hex')}-`
  const cleanUps = []
  try {
    return comparable(
      await program(createStage(LIBRARIES[library], cluster, prefix, cleanUps)),
      LIBRARIES[library],
      prefix,
    )
  } catch (cause) {
    throw new Error(`On ${library}: ${cause?.message}`, { cause })
  } finally {
    await Promise.all(cleanUps.map((cleanUp) => cleanUp()))
  }
}

/** Returns both results, for a program that shows an intended difference. */
export async function runOnBoth(program: Program, options?: StartOptions) {
  const results = await Promise.all([
    runOn('kafkajs', program, options),
    runOn('replacement', program, options),
  ])
  return { kafkajs: results[0], replacement: results[1] }
}

/** Expects equal results, and returns one. */
export async function compare(program: Program, options?: StartOptions) {
  const results = await runOnBoth(program, options)
  expect(results.kafkajs).toBeDefined()
  expect(results.replacement).toEqual(results.kafkajs)
  return results.replacement
}
