/** Opens the SASL mechanisms of a node with one SASL listener, without starting the node. */
import type { SaslStep } from '../../../../src/broker/security/listener-security.ts'
import { type BrokerSasl, openBrokerSasl } from '../../../../src/broker/security/sasl/broker-sasl.ts'
import { emptyImage, type MetadataImage } from '../../../../src/coordination/metadata/image/image.ts'
import { silentLog } from '../../../../src/runtime/log.ts'
import { createNodeWorld } from '../../../../src/runtime/node/world.ts'
import type { PeerNetwork } from '../../../../src/runtime/peers.ts'
import { accepted } from '../../config/support.ts'

export const LISTENER = 'CLIENT'
export const PREFIX = 'listener.name.client.'

export async function openSasl(
  configs: Record<string, string>,
  {
    image = () => emptyImage,
    environment = {},
  }: { image?: () => MetadataImage; environment?: Record<string, string> } = {},
): Promise<BrokerSasl> {
  const overrides = {
    listeners: 'PLAINTEXT://:9092,CLIENT://:9094',
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CLIENT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
    ...configs,
  }
  const { config } = accepted({ overrides, environment })
  return openBrokerSasl(config, createNodeWorld(silentLog, {} as PeerNetwork), image)
}

/** Returns the last step. */
export async function exchange(
  sasl: BrokerSasl,
  mechanism: string,
  first: string,
  ...rest: string[]
): Promise<SaslStep> {
  const server = sasl.createServer(LISTENER, mechanism)
  let step = await server.evaluate(Buffer.from(first))
  for (const token of rest) if (step.kind === 'challenge') step = await server.evaluate(Buffer.from(token))
  return step
}
