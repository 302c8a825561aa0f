/** How the proxy connects to Kafka, and with whose credentials. */

import type { ProducerOptions } from '../../client/index.ts'
import type { ServiceConfig } from '../common/config.ts'
import { authenticationMethodOf } from '../common/http/authentication.ts'
import { callerMechanismOf } from '../common/security/logins.ts'
import { kafkaConnection, type ServiceContext } from '../common/service.ts'
import type { KafkaAccess } from './callers.ts'
import { REST_CONFIG } from './config.ts'

function producerOptionsOf(config: ServiceConfig): ProducerOptions {
  const acks = config.get(REST_CONFIG, 'producer.acks')
  return {
    acks: acks === 'all' ? acks : (Number(acks) as -1 | 0 | 1),
    compression: config.get(REST_CONFIG, 'producer.compression.type'),
    lingerMs: config.get(REST_CONFIG, 'producer.linger.ms'),
    deliveryTimeoutMs: config.get(REST_CONFIG, 'producer.delivery.timeout.ms'),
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
      connection: await kafkaConnection(context, 'client.', ''),
      callerMechanism: null,
      producer,
    }
  if (config.section('client.sasl.', /^(?!mechanism$)/).size > 0)
    throw new Error(
      "client.sasl.*: callers log in with their own credentials. To let them share the proxy's, set authentication.method to BASIC, BEARER or NONE.",
    )
  const own = callerMechanismOf(context.connection)
  const mechanism = config.get(REST_CONFIG, 'client.sasl.mechanism') ?? own
  const connection = await kafkaConnection(context, 'client.', '', { omitsLogin: true })
  return { connection, callerMechanism: mechanism === 'oauthbearer' ? own : mechanism, producer }
}
