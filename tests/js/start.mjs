// Starts a js-libp2p server on WebSocket, with further options of its DHT. `stack` replaces options of the node.
import { noise } from '@chainsafe/libp2p-noise'
import { yamux } from '@chainsafe/libp2p-yamux'
import { identify } from '@libp2p/identify'
import { kadDHT, passthroughMapper } from '@libp2p/kad-dht'
import { ping } from '@libp2p/ping'
import { webSockets } from '@libp2p/websockets'
import { createLibp2p } from 'libp2p'

// By default, js-libp2p gives up on a dial, a request or a ping after five to ten seconds, which a busy machine can
// exceed.
const limit = 60_000
const timeout = { minTimeout: limit }
const connectionTimeouts = {
  dialTimeout: limit,
  addressDialTimeout: limit,
  inboundUpgradeTimeout: limit,
  inboundStreamProtocolNegotiationTimeout: limit,
  outboundStreamProtocolNegotiationTimeout: limit
}

export const start = (options, stack) => createLibp2p({
  addresses: { listen: ['/ip4/127.0.0.1/tcp/0/ws'] },
  transports: [webSockets()],
  connectionEncrypters: [noise()],
  streamMuxers: [yamux()],
  connectionMonitor: { pingTimeout: timeout },
  services: {
    identify: identify(),
    ping: ping(),
    dht: kadDHT({
      clientMode: false,
      protocol: '/ipfs/kad/1.0.0',
      peerInfoMapper: passthroughMapper,
      networkDialTimeout: timeout,
      pingNewContactTimeout: timeout,
      ...options
    })
  },
  ...stack,
  connectionManager: { ...connectionTimeouts, ...stack?.connectionManager }
})
