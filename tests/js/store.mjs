// A js-libp2p server that stores values under /v/. Prints its address, and runs until its input ends.
import { start } from './start.mjs'

// By default, js-libp2p accepts only five connections per second from one host.
const stack = { connectionManager: { inboundConnectionThreshold: Infinity } }
const node = await start({ validators: { v: async () => {} }, selectors: { v: () => 0 } }, stack)
console.log(String(node.getMultiaddrs()[0]))
process.stdin.on('end', () => process.exit()).resume()
