/** Learns who runs at a controller address, without taking part in the quorum. */
import { EMPTY_CLAIM, type HistoryClaim } from '../../../coordination/cluster-history.ts'
import type { PeerAddress, PeerServer, PeerTls } from '../../../runtime/peers.ts'
import type { QuorumWorld } from '../raft-quorum-options.ts'
import type { Hello, PeerCodec } from './peer-frames.ts'
import { ownVersions } from './peer-versions.ts'

export interface DiscoveredPeer {
  readonly hello: Hello
  readonly claim: HistoryClaim
}

const HELLO_TIMEOUT_MS = 2_000

type DiscoveryWorld = Pick<QuorumWorld, 'clock' | 'peers'>
type Transport = { readonly codec: PeerCodec; readonly tls: PeerTls | null }

/** Every node starts an accepted stream with its Hello. Resolves with null if none arrives in time. */
export function discoverPeer(
  { clock, peers }: DiscoveryWorld,
  { codec, tls }: Transport,
  address: PeerAddress,
): Promise<DiscoveredPeer | null> {
  return new Promise((resolve) => {
    const timer = clock.schedule(HELLO_TIMEOUT_MS, () => stream.close())
    const stream = peers.openStream(address, tls, {
      received(bytes) {
        const frame = codec.decodeFrame(bytes)
        if (frame?.type === 'hello') resolve({ hello: frame.hello, claim: frame.claim ?? EMPTY_CLAIM })
        stream.close()
      },
      closed() {
        timer.cancel()
        resolve(null)
      },
    })
  })
}

/** Sends a Hello to a peer that will refuse it, so that the peer can report the conflict. Resolves when the stream has ended. */
export function greetPeer(
  { clock, peers }: DiscoveryWorld,
  tls: PeerTls | null,
  address: PeerAddress,
  hello: Buffer,
): Promise<void> {
  return new Promise((resolve) => {
    const timer = clock.schedule(HELLO_TIMEOUT_MS, () => stream.close())
    const stream = peers.openStream(address, tls, {
      received() {},
      closed() {
        timer.cancel()
        resolve()
      },
    })
    stream.send(hello)
  })
}

/** Lets other nodes discover this one while it has no metadata log yet. */
export function serveDiscovery(
  { clock, peers }: DiscoveryWorld,
  { codec, tls }: Transport,
  { host, port }: PeerAddress,
  hello: Hello,
): Promise<PeerServer> {
  return peers.serve(
    host,
    port,
    {
      accept(stream) {
        stream.send(codec.encodeHello({ ...hello, versions: ownVersions() }, EMPTY_CLAIM))
        const timer = clock.schedule(HELLO_TIMEOUT_MS, () => stream.close())
        return { received() {}, closed: () => timer.cancel() }
      },
      onCall: () => Promise.reject(new Error('This node has not joined a quorum yet')),
    },
    tls,
  )
}
