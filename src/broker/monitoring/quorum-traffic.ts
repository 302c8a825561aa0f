/**
 * Counts a node's traffic with the other nodes of the quorum, under the names of Kafka's `raft-channel-metrics`.
 *
 * Raft messages travel one way on streams, so every sent message counts as a request and every received one as a response.
 */
import type { MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import type { PeerNetwork, PeerReceiver, PeerStream } from '../../runtime/peers.ts'

export function countQuorumTraffic(peers: PeerNetwork, metrics: MetricsRegistry): PeerNetwork {
  const counting = (messages: string, bytes: string, verb: string): ((frame: Buffer) => Buffer) => {
    const prefix = 'kafka_server_raftchannelmetrics_'
    const messageCount = metrics.counter(`${prefix}${messages}_total`, `Quorum messages ${verb}.`)
    const byteCount = metrics.counter(`${prefix}${bytes}_total`, `Bytes of quorum messages ${verb}.`)
    return (frame) => {
      messageCount.add()
      byteCount.add(frame.length)
      return frame
    }
  }
  const sent = counting('request', 'outgoing_byte', 'sent')
  const received = counting('response', 'incoming_byte', 'received')
  const countedStream = (stream: PeerStream): PeerStream => ({
    send: (frame) => stream.send(sent(frame)),
    close: () => stream.close(),
    get unsentBytes() {
      return stream.unsentBytes
    },
  })
  const countedReceiver = (receiver: PeerReceiver): PeerReceiver => ({
    received: (frame) => receiver.received(received(frame)),
    closed: (error) => receiver.closed(error),
  })
  return {
    serve: (host, port, handlers, tls) =>
      peers.serve(
        host,
        port,
        {
          accept: (stream) => countedReceiver(handlers.accept(countedStream(stream))),
          onCall: (request) => handlers.onCall(received(request)).then(sent),
        },
        tls,
      ),
    openStream: (address, tls, receiver) =>
      countedStream(peers.openStream(address, tls, countedReceiver(receiver))),
    call: (address, tls, request, deadlineMs) =>
      peers.call(address, tls, sent(request), deadlineMs).then(received),
    probe: (address, limitMs) => peers.probe(address, limitMs),
    close: () => peers.close(),
  }
}
