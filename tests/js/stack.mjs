// A js-libp2p node on TCP with an unusual stack: `node stack.mjs tls|mplex|pnet`. Prints its address, then dials each
// address on its standard input and prints the result. Ends with its standard input.
import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { mplex } from '@libp2p/mplex'
import { preSharedKey } from '@libp2p/pnet'
import { tcp } from '@libp2p/tcp'
import { tls } from '@libp2p/tls'
import { multiaddr } from '@multiformats/multiaddr'
import { start } from './start.mjs'

const stacks = {
  tls: { connectionEncrypters: [tls()] },
  mplex: { streamMuxers: [mplex()] },
  pnet: { connectionProtector: preSharedKey({ psk: readFileSync(new URL('../keys/swarm.key', import.meta.url)) }) }
}
const node = await start({}, {
  addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
  transports: [tcp()],
  ...stacks[process.argv[2]]
})
console.log(String(node.getMultiaddrs()[0]))

for await (const line of createInterface({ input: process.stdin })) {
  try {
    const connection = await node.dial(multiaddr(line), { signal: AbortSignal.timeout(60_000) })
    console.log(`connected with ${connection.encryption}`)
  } catch (error) {
    console.log(`failed: ${error.message}`)
  }
}
process.exit()
