/** A broker with an authorizer and the users of the matrix. */
import { type BrokerProcess, startBroker } from '../../../cluster/support/broker-process.ts'

const JAAS =
  'org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="admin" user_admin="admin" user_alice="alice" user_bob="bob";'

export const AUTHORIZING = {
  'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
  'sasl.enabled.mechanisms': 'PLAIN',
  'listener.name.plaintext.plain.sasl.jaas.config': JAAS,
  'authorizer.class.name': 'StandardAuthorizer',
  'super.users': 'User:admin',
  'delegation.token.secret.key': 'matrix',
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
  'group.initial.rebalance.delay.ms': '0',
}

export function startAuthorizingBroker(settings: Record<string, string> = {}): Promise<BrokerProcess> {
  return startBroker({ settings: { ...AUTHORIZING, ...settings } })
}
