// An order and its event commit in one PostgreSQL transaction. Connect publishes the event, and a typed consumer reads it.
//
//   node examples/connect/outbox.js postgres://USER:PASSWORD@HOST/DATABASE [HOST:PORT,...] [CONNECT_URL]
//
// It needs PostgreSQL with wal_level=logical, and a broker with Connect: sluice start --with connect
import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import pg from 'pg'
import { Client, defineTopic, serializers } from 'sluice/client'

const [connectionString, bootstrap = 'localhost:9092', connectUrl = 'http://127.0.0.1:8083'] =
  process.argv.slice(2)

/** @typedef {{ orderId: number, total: string, currency: string }} OrderPlaced */
/** @type {import('sluice/client').Serializer<OrderPlaced>} */
const orderPlaced = serializers.json()
const orderEvents = defineTopic('outbox.event.order', { key: serializers.string, value: orderPlaced })

async function startRelay(database) {
  const response = await fetch(`${connectUrl}/connectors/outbox/config`, {
    method: 'PUT',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({
      'connector.class': 'io.debezium.connector.postgresql.PostgresConnector',
      'database.hostname': database.host,
      'database.sslmode': database.ssl ? 'verify-full' : 'prefer',
      'database.port': database.port,
      'database.user': database.user,
      'database.password': database.password ?? '',
      'database.dbname': database.database,
      'topic.prefix': 'shop',
      'slot.name': 'outbox',
      'publication.name': 'outbox',
      'table.include.list': 'public.shop_outbox',
      transforms: 'route',
      'transforms.route.type': 'io.debezium.transforms.outbox.EventRouter',
      'transforms.route.table.fields.additional.placement': 'type:header:type',
      'key.converter': 'StringConverter',
      'value.converter': 'StringConverter',
    }),
  })
  if (!response.ok) throw new Error((await response.json()).message)

  // Only the slot has the rows that are deleted at once, so it must exist first.
  const ready =
    "SELECT FROM pg_replication_slots WHERE slot_name = 'outbox' AND confirmed_flush_lsn IS NOT NULL"
  while ((await database.query(ready)).rowCount === 0) await sleep(100)
}

async function placeOrder(database, total) {
  const eventId = randomUUID()
  await database.query('BEGIN')
  const { rows } = await database.query('INSERT INTO shop_orders (total) VALUES ($1) RETURNING id', [total])
  const orderId = rows[0].id
  const payload = { orderId, total, currency: 'EUR' }
  await database.query("INSERT INTO shop_outbox VALUES ($1, 'order', $2, 'OrderPlaced', $3)", [
    eventId,
    orderId,
    payload,
  ])
  // The insert stays in the WAL, so the table never grows.
  await database.query('DELETE FROM shop_outbox WHERE id = $1', [eventId])
  await database.query('COMMIT')
  return orderId
}

const database = new pg.Client({ connectionString })
const client = new Client({ bootstrap })
try {
  await database.connect()
  await database.query(`
    CREATE TABLE IF NOT EXISTS shop_orders (id serial PRIMARY KEY, total numeric(10, 2) NOT NULL);
    CREATE TABLE IF NOT EXISTS shop_outbox (
      id uuid PRIMARY KEY, aggregatetype text NOT NULL, aggregateid text NOT NULL, type text NOT NULL, payload jsonb NOT NULL)`)
  await client.admin.createTopics([{ name: orderEvents.name }], { ifNotExists: true })
  await startRelay(database)
  const orderId = await placeOrder(database, '19.90')

  for await (const { value, headers } of client.consumer({ groupId: 'shipping', topics: [orderEvents] })) {
    const type = headers.find(({ key }) => key === 'type')?.value
    console.log(`${type}: order ${value.orderId} for ${value.total} ${value.currency}`)
    if (value.orderId === orderId) break
  }
} finally {
  await client.close()
  await database.end()
}
