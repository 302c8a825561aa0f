/** The kafkajs library and the simulator's model of its consumer, behind one interface and in virtual time. */
import { EventEmitter } from 'node:events'
import { Kafka, logLevel } from 'kafkajs'
import { vi } from 'vitest'
import { repeat } from '../../../src/runtime/scheduling/waiting.ts'
import { KafkajsConsumer } from '../../../src/simulation/workload/kafkajs/consumer/consumer.ts'
import { DEFAULT_RETRY } from '../../../src/simulation/workload/kafkajs/consumer/retries.ts'

export const GROUP = 'billing'
export const TOPIC = 'events'
const CLIENT_ID = 'app'
const HOSTS = ['node-1', 'node-2', 'node-3']
/** kafkajs has shorter defaults when NODE_ENV is `test`. */
const RETRY = { retries: 5, initialRetryTime: 300, maxRetryTime: 30_000, factor: 0.2, multiplier: 2 }

/** Each starts a consumer with kafkajs's defaults, and returns the function that stops it. */
export const consumers = { model: startModel, library: startLibrary }

async function startModel(world, { fromBeginning, clientIdSuffix }, listener) {
  const consumer = new KafkajsConsumer(world, {
    clientId: CLIENT_ID + clientIdSuffix,
    groupId: GROUP,
    topic: TOPIC,
    bootstrap: HOSTS.map((host) => ({ host, port: 9092 })),
    fromBeginning,
    retry: DEFAULT_RETRY,
    sessionTimeoutMs: 30_000,
    rebalanceTimeoutMs: 60_000,
    heartbeatIntervalMs: 3_000,
    maxWaitMs: 5_000,
    minBytes: 1,
    maxBytes: 10_485_760,
    maxBytesPerPartition: 1_048_576,
    eachMessage: async ({ label }) => listener.onRecord(label),
    onJoined: listener.onJoined,
    onCrash: ({ restartMs }) => listener.onCrash(restartMs !== null),
  })
  const running = consumer.run()
  return () => {
    consumer.stop()
    return running
  }
}

/** The caller must undo the stubs of globals and the spies. */
async function startLibrary(world, { fromBeginning, clientIdSuffix }, listener) {
  useVirtualTime(world)
  const kafka = new Kafka({
    clientId: CLIENT_ID + clientIdSuffix,
    brokers: HOSTS.map((host) => `${host}:9092`),
    retry: RETRY,
    logLevel: logLevel.NOTHING,
    socketFactory: (options) => virtualSocket(world.network, options),
  })
  const consumer = kafka.consumer({ groupId: GROUP, retry: RETRY })
  consumer.on(consumer.events.GROUP_JOIN, ({ payload }) =>
    listener.onJoined(payload.memberId, payload.memberAssignment[TOPIC] ?? []),
  )
  consumer.on(consumer.events.CRASH, ({ payload }) => listener.onCrash(payload.restart))

  await consumer.connect()
  await consumer.subscribe({ topic: TOPIC, fromBeginning })
  await consumer.run({ eachMessage: async ({ message }) => listener.onRecord(String(message.value).trim()) })
  return () => consumer.disconnect()
}

function useVirtualTime({ clock, random }): void {
  const cancel = (timer) => timer?.cancel()
  // Each connection of kafkajs has an idle loop of timers with a negative delay, which would keep virtual time from advancing.
  vi.stubGlobal('setTimeout', (callback, ms = 0) => (ms < 0 ? null : clock.schedule(ms, callback)))
  vi.stubGlobal('setInterval', (callback, ms) => repeat(clock, ms, callback))
  vi.stubGlobal('clearTimeout', cancel)
  vi.stubGlobal('clearInterval', cancel)
  vi.spyOn(Date, 'now').mockImplementation(() => clock.wallMs())
  vi.spyOn(Math, 'random').mockImplementation(() => random.between(0, 1))
}

/** Reports every close as an orderly one, as a real kernel does for a killed process that had read its input. */
function virtualSocket(network, { host, port, onConnect }) {
  const buffer = Buffer.alloc(65_536)
  let connection = null
  const socket = Object.assign(new EventEmitter(), {
    write: (bytes) => connection?.write([bytes]),
    end() {
      socket.removeAllListeners('end')
      connection?.end()
    },
    unref() {},
  })
  const start = (opened) => {
    connection = opened
    opened.start({
      nextBuffer: () => buffer,
      received: (sizeBytes) => socket.emit('data', Buffer.from(buffer.subarray(0, sizeBytes))),
      drained() {},
      closed: () => socket.emit('end'),
    })
    onConnect()
  }
  network.connect(host, port, 1_000).then(start, (error) => socket.emit('error', error))
  return socket
}
