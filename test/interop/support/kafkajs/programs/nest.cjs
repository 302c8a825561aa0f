/** A NestJS service and two clients, which share the partitions of the reply topics through NestJS's own assigner. */
const assert = require('node:assert/strict')
const { brokers, report, until } = require('./support.cjs')
require('reflect-metadata')
const { Controller, Module } = require('@nestjs/common')
const { NestFactory } = require('@nestjs/core')
const nest = require('@nestjs/microservices')
const { from, lastValueFrom, toArray } = require('rxjs')

const events = []
let attempts = 0

class Calculator {
  sum({ numbers }) {
    if (numbers.length === 0) throw new nest.RpcException('nothing to add')
    return { sum: numbers.reduce((a, b) => a + b) }
  }

  each({ numbers }) {
    if (++attempts === 1) throw new nest.KafkaRetriableException('not yet')
    return from(numbers.map((number) => ({ number })))
  }

  async orders(order, context) {
    await context.getHeartbeat()()
    const message = context.getMessage()
    const { key, headers, offset } = message
    events.push({
      order,
      key,
      headers,
      offset,
      partition: context.getPartition(),
      fields: Object.keys(message).sort(),
    })
  }
}

class Application {}

// These calls are what TypeScript compiles decorators to.
const { prototype } = Calculator
const patterns = { sum: nest.MessagePattern, each: nest.MessagePattern, orders: nest.EventPattern }
for (const [name, pattern] of Object.entries(patterns)) {
  nest.Payload()(prototype, name, 0)
  nest.Ctx()(prototype, name, 1)
  pattern(name)(prototype, name, Object.getOwnPropertyDescriptor(prototype, name))
}
Controller()(Calculator)
Module({ controllers: [Calculator] })(Application)

const options = () => ({
  client: { brokers },
  consumer: { groupId: 'calculator', heartbeatInterval: 200, maxWaitTimeInMs: 200 },
  subscribe: { fromBeginning: true },
})

async function connectClient() {
  const client = new nest.ClientKafka(options())
  client.subscribeToResponseOf('sum')
  client.subscribeToResponseOf('each')
  await client.connect()
  return client
}

const request = (client, pattern, numbers) => lastValueFrom(client.send(pattern, { numbers }).pipe(toArray()))

report(async () => {
  const service = await NestFactory.createMicroservice(Application, {
    transport: nest.Transport.KAFKA,
    options: options(),
  })
  await service.listen()
  const first = await connectClient()
  assert.deepEqual(await request(first, 'sum', [1, 2]), [{ sum: 3 }])
  const refusal = await request(first, 'sum', []).catch((error) => error)
  const stream = await request(first, 'each', [1, 2, 3])

  const second = await connectClient()
  const sums = await Promise.all(
    Array.from({ length: 100 }, (_, index) => request(index % 2 ? first : second, 'sum', [index, 1])),
  )
  await lastValueFrom(second.emit('orders', { key: 'alice', value: { id: 7 }, headers: { source: 'web' } }))
  await until(() => events.length > 0)

  await Promise.all([first.close(), second.close(), service.close()])
  return { refusal, stream, attempts, sums, events }
})
