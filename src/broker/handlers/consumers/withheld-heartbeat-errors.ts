/**
 * The errors that a heartbeat of a kafkajs member does not get. After an error, the member stops its fetchers and joins. With a gateway,
 * those of the other brokers sleep for up to 5 s first, and they send heartbeats of their own.
 */
import { errorCode } from '../../../protocol/errors.ts'
import type { Call } from '../common/handler.ts'

type Connection = Call<never>['connection']

/** For a connection with a request behind its JoinGroup, that request's number. */
const behindJoin = new WeakMap<Connection, number>()

/** Call just before a successful response to JoinGroup. */
export function onJoined(connection: Connection): void {
  if (connection.isReceiving) behindJoin.set(connection, connection.requestsStarted + 1)
}

export function withholdsError(
  code: number,
  { groupId, memberId }: { readonly groupId: string; readonly memberId: string },
  { broker, connection }: Call<never>,
): boolean {
  // A sleeping fetcher has sent it during the join, so the member has the new generation by now.
  if (code === errorCode.ILLEGAL_GENERATION) return behindJoin.get(connection) === connection.requestsStarted

  // The member's next fetch makes it rejoin sooner.
  return (
    code === errorCode.REBALANCE_IN_PROGRESS &&
    connection.view === 'gateway' &&
    broker.gateway.isForwarding &&
    broker.absentMembers.expectsFetch(groupId, memberId)
  )
}
