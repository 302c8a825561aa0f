/**
 * Disconnects a kafkajs client with a timeout. After a consumer has begun restarting itself, `disconnect`
 * sometimes never resolves, although its sockets are closed and it has left the group.
 */
import { within } from '../../support/wait.ts'

const DISCONNECT_MS_MAX = 20_000

export async function disconnected(client: { disconnect(): Promise<void> }): Promise<void> {
  await within(client.disconnect(), DISCONNECT_MS_MAX).catch(() => {})
}
