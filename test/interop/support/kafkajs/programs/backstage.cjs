/** The backend of Backstage's Kafka plugin, which serves a group's lag over HTTP. */
const assert = require('node:assert/strict')
const { once } = require('node:events')
const { createRouter } = require('@backstage-community/plugin-kafka-backend')
const { ConfigReader } = require('@backstage/config')
const express = require('express')
const { Kafka } = require('kafkajs')
const { brokers, report } = require('./support.cjs')

async function createLag() {
  const kafka = new Kafka({ brokers })
  const producer = kafka.producer()
  await producer.connect()
  await producer.send({
    topic: 'orders',
    messages: [0, 0, 0, 1].map((partition) => ({ partition, value: 'tea' })),
  })
  await producer.disconnect()

  const admin = kafka.admin()
  await admin.setOffsets({
    groupId: 'billing',
    topic: 'orders',
    partitions: [0, 1].map((partition) => ({ partition, offset: '1' })),
  })
  await admin.disconnect()
}

report(async () => {
  await createLag()
  const config = new ConfigReader({ kafka: { clientId: 'backstage', clusters: [{ name: 'main', brokers }] } })
  const router = await createRouter({ config, logger: { ...console, child: () => console } })
  const server = express().use(router).listen(0, '127.0.0.1')
  await once(server, 'listening')

  const response = await fetch(`http://127.0.0.1:${server.address().port}/consumers/main/billing/offsets`)
  const { offsets } = await response.json()
  server.close()
  assert.equal(offsets.length, 2)
  return offsets.sort((a, b) => a.partitionId - b.partitionId)
})
