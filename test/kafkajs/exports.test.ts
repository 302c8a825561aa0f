import { errorCodes } from 'kafkajs/src/protocol/error.js'
import { afterEach, describe, expect, it, vi } from 'vitest'
import { ClientError } from '../../src/client/index.ts'
import { brokerError } from '../../src/client/internal.ts'
import { translateError } from '../../src/kafkajs/error-translation.ts'
import { integerOption } from '../../src/kafkajs/options.ts'
import { RetryPolicy } from '../../src/kafkajs/retry.ts'
import { compare, kafkajs, replacement } from './support/differential.ts'

afterEach(() => {
  vi.unstubAllEnvs()
  vi.restoreAllMocks()
})

it('exports the same 44 names', async () => {
  const exported = await compare(async ({ library: { default: _, ...named } }) => named)
  expect(Object.keys(exported)).toHaveLength(44)
})

describe('errors', () => {
  it('have the same names, fields and ancestors', () =>
    compare(async ({ library }) => {
      const source = Object.assign(new Error('failed'), { type: 'TYPE', code: 7, retriable: false })
      const names =
        'topic partition memberId retryCount retryTime broker code host port correlationId createdAt sentAt pendingDuration unknownPartitions apiKey apiName cause'
      const metadata = {
        ...Object.fromEntries(names.split(' ').map((name) => [name, name])),
        retriable: true,
      }
      const { KafkaJSDeleteTopicRecordsError, ...classes } = library
      return [
        Object.keys(classes)
          .filter((name) => /^KafkaJS/.test(name))
          .sort()
          .map((name) => [new library[name](source, metadata, 3), new library[name]('text', {})]),
        [[], [{ error: { retriable: true } }, {}], [{ error: source }, { error: { retriable: true } }]].map(
          (partitions) => new KafkaJSDeleteTopicRecordsError({ partitions }),
        ),
        [source, 'text', { message: 'm', helpUrl: 'url' }]
          .map((one) => new library.KafkaJSError(one))
          .map(({ message, helpUrl }) => [message, helpUrl]),
        new library.KafkaJSNumberOfRetriesExceeded(source, {}).stack.endsWith(source.stack),
      ]
    }))

  it("have the same type for each of the broker's codes", () => {
    const expected = errorCodes
      .filter(({ type }) => type !== 'SASL_AUTHENTICATION_FAILED')
      .map(({ message, helpUrl, ...fields }) => fields)
    expect(expected.map(({ code }) => translateError(brokerError(code, 'subject')))).toMatchObject(expected)
  })

  it.each([
    [
      'CONNECTION_LOST',
      true,
      { name: 'KafkaJSConnectionClosedError', broker: 'b:1', host: 'b', port: 1 },
      undefined,
    ],
    [
      'CONNECTION_LOST',
      true,
      { name: 'KafkaJSConnectionError', broker: 'b:1', code: 'EPIPE' },
      { code: 'EPIPE' },
    ],
    ['UNKNOWN_TOPIC_ID', true, { type: 'UNKNOWN_TOPIC_OR_PARTITION' }, undefined],
    ['BUFFER_FULL', true, { name: 'KafkaJSError' }, undefined],
    ['CLOSED', false, { name: 'KafkaJSNonRetriableError' }, undefined],
  ])("stand for the client's %s", (code, retriable, expected, cause) => {
    const error = new ClientError(code, 'text', retriable, { cause, origin: { host: 'b', port: 1 } })
    expect(translateError(error)).toMatchObject({
      ...expected,
      retriable,
      message: expect.stringMatching(/text$/),
    })
  })
})

describe('the logger', () => {
  function exercise({ Kafka, logLevel }, config) {
    const root = new Kafka({ brokers: [], ...config }).logger()
    const loggers = [root, root.namespace('shared'), root.namespace('own', logLevel.ERROR)]
    for (const next of [logLevel.DEBUG, logLevel.NOTHING, logLevel.WARN]) {
      for (const logger of loggers)
        for (const method of ['error', 'warn', 'info', 'debug']) logger[method]('text', { extra: 1 })
      loggers[1].setLogLevel(next)
    }
  }

  it.each([
    [undefined, undefined],
    [1, undefined],
    [0, 'warn'],
    [5, 'nothing'],
    [2, 'nonsense'],
  ])('writes the same with the level %s, and %s in the environment', (logLevel, variable) => {
    vi.stubEnv('KAFKAJS_LOG_LEVEL', variable)
    const [theirs, ours] = [kafkajs, replacement].map((library) => {
      const lines = []
      for (const method of ['error', 'warn', 'info', 'log'])
        vi.spyOn(console, method).mockImplementation((line) => lines.push(method + line))
      exercise(library, { logLevel })
      exercise(library, {
        logLevel,
        logCreator: (level) => (entry) => lines.push(JSON.stringify([level, entry])),
      })
      return lines.map((line) => line.replace(/\d{4}-[\d-]+T[\d:.]+Z/, 'time'))
    })
    expect(ours).toEqual(theirs)
    expect(ours).not.toEqual([])
  })

  it('prints an entry whose fields are not JSON', () => {
    const print = vi.spyOn(console, 'error').mockImplementation(() => {})
    new replacement.Kafka({ brokers: [] }).logger().error('text', { big: 1n })
    expect(JSON.parse(print.mock.calls[0][0])).toMatchObject({ level: 'ERROR', message: 'text' })
  })
})

describe('the retry policy', () => {
  it.each([
    ['production', {}, 5, 9_300, [240, 360], 30_000],
    ['test', { retries: null }, 15, 9_463, [49, 51], 1_000],
    [
      'production',
      { retries: '2', initialRetryTime: 10, multiplier: 3, factor: 0.5, maxRetryTime: 25 },
      2,
      35,
      [5, 15],
      25,
    ],
    ['production', { retries: 100, maxRetryTime: 300 }, 100, 30_000, [240, 360], 300],
    ['production', { retries: Infinity, initialRetryTime: 0 }, Infinity, Infinity, [0, 0], 0],
  ])('in %s with %j', (environment, options, retries, totalMs, firstRange, lastMs) => {
    vi.stubEnv('NODE_ENV', environment)
    const [least, mean, most] = [0, 0.5, 1].map(
      (share) => new RetryPolicy(options, { below: (limit) => share * (limit - 1) }),
    )
    expect([mean.retries, mean.totalMs, [least.delayMs(0), most.delayMs(0)], mean.delayMs(5_000)]).toEqual([
      retries,
      totalMs,
      firstRange,
      lastMs,
    ])
  })
})

it('reads numeric options leniently', () => {
  expect(['20', 2.9, 0, Infinity, -1, NaN, null, ''].map((value) => integerOption(value, 7))).toEqual([
    20,
    2,
    1,
    2 ** 31 - 1,
    7,
    7,
    7,
    7,
  ])
})
