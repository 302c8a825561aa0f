/** How the console reaches Kafka, and whether its visitors log in. */

import { readHostFile } from '../../../runtime/node/files/host-files.ts'
import { clientSettings } from '../../../security/client-properties.ts'
import { usesSasl, usesTls } from '../../../security/security-protocol.ts'
import { bootstrapOf, type KafkaConnection, type ServiceContext } from '../../common/service.ts'
import { MECHANISMS, type Mechanism } from '../api/views.ts'
import { CONSOLE_CONFIG } from '../config.ts'

export interface KafkaAccess {
  /** It has no SASL credentials, so that no code path can lend them to a visitor. */
  readonly connection: Omit<KafkaConnection, 'sasl'>
  readonly needsLogin: boolean
  readonly defaultMechanism: Mechanism
}

export async function kafkaAccess({ config, connection, world }: ServiceContext): Promise<KafkaAccess> {
  const bootstrap = bootstrapOf(config, 'kafka.', connection)
  if (config.section('kafka.sasl.', /^(?!mechanism$)/).size > 0)
    throw new Error(
      'kafka.sasl.*: the console takes no credentials, because users log in with their own. Keep only kafka.sasl.mechanism.',
    )
  const mechanismOr = (preset: Mechanism): Mechanism =>
    config.get(CONSOLE_CONFIG, 'kafka.sasl.mechanism') ?? preset
  const accessOf = (ssl: KafkaConnection['ssl'], needsLogin: boolean): KafkaAccess => ({
    connection: { bootstrap, ssl },
    needsLogin,
    defaultMechanism: needsLogin ? mechanismOr(connection.sasl?.mechanism ?? MECHANISMS[0]) : MECHANISMS[0],
  })
  const protocol = config.get(CONSOLE_CONFIG, 'kafka.security.protocol')
  if (protocol === null) return accessOf(connection.ssl, connection.sasl !== undefined)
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
