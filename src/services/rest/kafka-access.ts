/** How the proxy connects to Kafka, and with whose credentials. */

import type { ProducerOptions } from '../../client/index.ts'
import type { ServiceConfig } from '../common/config.ts'
import { authenticationMethodOf } from '../common/http/authentication.ts'
import { callerMechanismOf, PASSWORD_MECHANISMS } from '../common/security/logins.ts'
import { kafkaConnection, type ServiceContext } from '../common/service.ts'
import type { KafkaAccess } from './callers.ts'

/** Shorter than the client's default, because an HTTP request is waiting. */
const DELIVERY_TIMEOUT_MS = 30_000

function producerOptionsOf(config: ServiceConfig): ProducerOptions {
  const acks = config.choice(['producer.acks'], ['all', '-1', '1', '0'], 'all')
  return {
    acks: acks === 'all' ? acks : (Number(acks) as -1 | 0 | 1),
    compression: config.choice(
      ['producer.compression.type'],
      ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const,
      'none',
    ),
    lingerMs: config.integer('producer.linger.ms', 0, 0),
    deliveryTimeoutMs: config.integer('producer.delivery.timeout.ms', DELIVERY_TIMEOUT_MS),
  }
}

export async function loadKafkaAccess(context: ServiceContext): Promise<KafkaAccess> {
  const { config } = context
  const producer = producerOptionsOf(config)
  const protocol = config.text('client.security.protocol')?.toUpperCase()
  const hasSasl =
    protocol === undefined ? context.connection.sasl !== undefined : protocol.startsWith('SASL_')
  const sharesLogin =
    config.text('authentication.method') !== undefined && authenticationMethodOf(config) !== 'KAFKA'
  if (!hasSasl || sharesLogin)
    return {
      connection: await kafkaConnection(context, 'client.', 'bootstrap.servers'),
      callerMechanism: null,
      producer,
    }
  if (config.section('client.sasl.', /^(?!mechanism$)/).size > 0)
    throw new Error(
      "client.sasl.*: callers log in with their own credentials. To let them share the proxy's, set authentication.method to BASIC, BEARER or NONE.",
    )
  const own = callerMechanismOf(context.connection)
  const mechanism = config.choice(['client.sasl.mechanism'], [...PASSWORD_MECHANISMS, 'oauthbearer'], own)
  const connection = await kafkaConnection(context, 'client.', 'bootstrap.servers', { omitsLogin: true })
  return { connection, callerMechanism: mechanism === 'oauthbearer' ? own : mechanism, producer }
}
