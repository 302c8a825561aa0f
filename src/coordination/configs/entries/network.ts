/** The broker configs of listeners, connections, fetches and quotas. */
import { key } from './entry.ts'

export const networkEntries = {
  'advertised.listeners': key.list({
    doc: 'Addresses returned to clients, by listener name.',
    default: null,
  }),
  'connections.max.idle.ms': key.long({
    doc: 'Time after which an idle connection is closed.',
    default: 600_000,
  }),
  'controller.quota.window.num': key.int({
    doc: 'Windows of unused mutation quota that a client may spend at once.',
    default: 11,
    min: 1,
  }),
  'controller.quota.window.size.seconds': key.int({
    doc: 'Length of a window of the mutation quota.',
    default: 1,
    min: 1,
  }),
  'fetch.max.bytes': key.int({
    doc: 'Upper bound on the record bytes in one Fetch response.',
    default: 57_671_680,
    min: 1024,
  }),
  'inter.broker.listener.name': key.string({ doc: 'Listener that followers fetch from.', default: null }),
  'listener.security.protocol.map': key.string({
    doc: 'Security protocol of each listener, as `NAME:PROTOCOL`.',
    default: 'SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT',
    defaultText: '',
    update: 'per-broker',
  }),
  listeners: key.list({
    doc: 'Addresses to bind, as `NAME://HOST:PORT`.',
    default: ['PLAINTEXT://:9092'],
    ownDefault: 'PLAINTEXT://127.0.0.1:9092',
    update: 'per-broker',
  }),
  'max.connection.creation.rate': key.int({
    doc: 'New connections per second, beyond which they are delayed.',
    default: 2_147_483_647,
    min: 0,
    update: 'cluster-wide',
  }),
  'max.connections': key.int({
    doc: 'Most client connections to one broker.',
    default: 2_147_483_647,
    min: 0,
    update: 'cluster-wide',
  }),
  'max.connections.per.ip': key.int({
    doc: 'Most connections from one address.',
    default: 2_147_483_647,
    min: 0,
    update: 'cluster-wide',
  }),
  'max.incremental.fetch.session.cache.slots': key.int({
    doc: 'Most fetch sessions that a broker caches.',
    default: 1000,
    min: 0,
  }),
  'quota.window.num': key.int({
    doc: 'One more than the windows of unused quota that a client may spend at once.',
    default: 11,
    min: 1,
  }),
  'quota.window.size.seconds': key.int({ doc: 'Length of a quota window.', default: 1, min: 1 }),
  'shared.address': key.string({
    doc: '`HOST:PORT` of [a load balancer](../operate/connecting.md#a-load-balancer). Adds the listener `SHARED` on port 9095, unless `listeners` has it.',
    default: null,
  }),
  'shared.listener.name': key.string({
    doc: 'Listener on which the cluster appears as one broker. Default: `SHARED` with `shared.address`, and any listener on which all brokers advertise one address.',
    default: null,
  }),
  'socket.request.max.bytes': key.int({
    doc: 'Largest request that a broker reads.',
    default: 104_857_600,
    min: 1,
  }),
}
