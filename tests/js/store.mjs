// A js-libp2p server that stores values under /v/. Prints its address, and then runs each line `KEY VALUE` as a put.
import { createInterface } from 'node:readline'
import { start } from './start.mjs'

const node = await start({ validators: { v: async () => {} }, selectors: { v: () => 0 } })
console.log(String(node.getMultiaddrs()[0]))
for await (const line of createInterface({ input: process.stdin })) {
  const [key, value] = line.split(' ').map(text => new TextEncoder().encode(text))
  await node.contentRouting.put(key, value)
  console.log('stored')
}
process.exit()
