/** Publishes events on the channels `sluice:<event>` of `node:diagnostics_channel`. */
import { type Channel, channel } from 'node:diagnostics_channel'

const channels = new Map<string, Channel>()

/** Calls `message` only if the channel has a subscriber. */
export function publishDiagnostic(event: string, message: () => object): void {
  let target = channels.get(event)
  if (target === undefined) {
    target = channel(`sluice:${event}`)
    channels.set(event, target)
  }
  if (target.hasSubscribers) target.publish(message())
}

/** Node.js prints it, unless the program runs with `--disable-warning=SluiceWarning`. */
export function emitWarning(message: string): void {
  process.emitWarning(message, 'SluiceWarning')
}
