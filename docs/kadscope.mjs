/** Shows the lookups of a js-libp2p node in kadscope: kadscope attach -- node PROGRAM */
const start = performance.now()
const bytes = (array) => ({ hex: Buffer.from(array).toString('hex') })
const names = (peers) => peers.map(peer => peer.id.toString())
let queries = 0
let me

function line (event, fields) {
  const t = Math.round((performance.now() - start) * 1000) / 1e6
  console.log(JSON.stringify({ t, event, ...fields }))
}

/** Begins the lines. Call it once, before the first lookup. */
export function begin (node, mode = 'client') {
  me = node.peerId.toString()
  const session = { version: 1, peer: me, protocol: '/ipfs/kad/1.0.0', k: 20, alpha: 10, mode }
  line('session', { ...session, started: new Date().toISOString(), program: 'js-libp2p' })
}

/**
 * Reports a lookup while it runs, and passes its events on. `kind` is get, put, provide, providers or closest.
 * `key` is a Uint8Array: for provide and providers, pass `cid.multihash.bytes`.
 */
export async function * seen (kind, key, events) {
  const query = ++queries
  const counts = { asked: 0, answered: 0, failed: 0 }
  const closest = []
  const messages = new Map() // the last request to each peer: dials and errors do not name theirs
  const lookup = { get: 'GET_VALUE', providers: 'GET_PROVIDERS' }[kind] ?? 'FIND_NODE'
  const store = { provide: 'ADD_PROVIDER', put: 'PUT_VALUE', get: 'PUT_VALUE' }[kind] ?? lookup // a get corrects old values
  const rpc = (phase, peer, more) => {
    if (phase !== 'asked') counts[phase === 'dialing' ? 'asked' : phase]++
    line('rpc', { direction: 'out', kind: messages.get(peer), phase, peer, query, ...more })
  }
  let acknowledger // if it has returned another value, the next event is its error
  line('query_started', { query, kind, key: bytes(key), cause: 'command', n: query })
  try {
    for await (const event of events) {
      const { name, record } = event
      const peer = String(event.to ?? event.from ?? event.peer?.id ?? event.peer)
      if (acknowledger && !(name === 'QUERY_ERROR' && peer === acknowledger)) rpc('answered', acknowledger, { closer: [] })
      acknowledger = undefined
      if (name === 'DIAL_PEER' || (name === 'SEND_QUERY' && !messages.has(peer))) {
        messages.set(peer, messages.has(peer) ? store : lookup)
        rpc('dialing', peer)
      }
      if (name === 'SEND_QUERY') rpc('asked', peer, { after_dial: true })
      if (name === 'PEER_RESPONSE' && messages.get(peer) === 'PUT_VALUE') acknowledger = peer
      if (name === 'PEER_RESPONSE' && messages.get(peer) === lookup) {
        rpc('answered', peer, { closer: names(event.closer) })
        if (record) line('record_found', { query, peer, value: bytes(record.value) })
      }
      if (name === 'QUERY_ERROR' && messages.has(peer)) rpc('failed', peer, { failure: 'other', reason: event.error?.message || 'unknown error' })
      if (name === 'VALUE') line('record_found', { query, peer: peer === me ? undefined : peer, value: bytes(event.value) })
      if (name === 'VALUE') line('value_chosen', { query, value: bytes(event.value), by: 'tie' }) // js-libp2p gives no reason
      if (name === 'PROVIDER') names(event.providers).forEach(peer => line('provider_found', { query, peer }))
      if (name === 'FINAL_PEER') closest.push(peer)
      yield event
    }
  } finally { // also if the program has seen enough
    if (acknowledger) rpc('answered', acknowledger, { closer: [] })
    line('query_finished', { query, ...counts, closest })
  }
}
