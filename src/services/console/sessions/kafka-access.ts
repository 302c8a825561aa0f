/** How the console reaches Kafka, and whether its visitors log in. */
import { readHostFile } from '../../../runtime/node/files/host-files.ts'
import { clientSettings } from '../../../security/client-properties.ts'
import { securityProtocols, usesSasl, usesTls } from '../../../security/security-protocol.ts'
import type { KafkaConnection, ServiceContext } from '../../common/service.ts'
import { MECHANISMS, type Mechanism } from '../api/views.ts'

export interface KafkaAccess {
  /** It has no SASL credentials, so that no code path can lend them to a visitor. */
  readonly connection: Omit<KafkaConnection, 'sasl'>
  readonly needsLogin: boolean
  readonly defaultMechanism: Mechanism
}

export async function kafkaAccess({ config, connection, world }: ServiceContext): Promise<KafkaAccess> {
  const configured = config.list('kafka.bootstrap.servers').map((address) => address.replace(/^\w+:\/\//, ''))
  const bootstrap = configured.length > 0 ? configured : connection.bootstrap
  if (config.section('kafka.sasl.', /^(?!mechanism$)/).size > 0)
    throw new Error(
      'kafka.sasl.*: the console takes no credentials, because users log in with their own. Keep only kafka.sasl.mechanism.',
    )
  const mechanismOr = (preset: Mechanism): Mechanism =>
    config.choice(['kafka.sasl.mechanism'], MECHANISMS, preset)
  const accessOf = (ssl: KafkaConnection['ssl'], needsLogin: boolean): KafkaAccess => ({
    connection: { bootstrap, ssl },
    needsLogin,
    defaultMechanism: needsLogin ? mechanismOr(connection.sasl?.mechanism ?? MECHANISMS[0]) : MECHANISMS[0],
  })
  if (config.text('kafka.security.protocol') === undefined)
    return accessOf(connection.ssl, connection.sasl !== undefined)
  const protocol = config.choice(['kafka.security.protocol'], securityProtocols, 'PLAINTEXT')
  if (!usesTls(protocol)) return accessOf(undefined, usesSasl(protocol))
  const properties = config.section('kafka.', /^ssl\./).set('security.protocol', 'SSL')
  const { ssl } = await clientSettings(properties, { ...world, readFile: readHostFile }).catch(
    (error: Error) => {
      throw new Error(`kafka.*: ${error.message}`)
    },
  )
  if (ssl !== undefined) config.addTls(ssl)
  return accessOf(ssl, usesSasl(protocol))
}
