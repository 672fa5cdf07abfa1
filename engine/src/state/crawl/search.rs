//! Finds the crawled peers that match a filter.

use super::{Crawl, CrawledPeer, Reachability};
use crate::{
    dht::Failure,
    state::{
        HashMap,
        filter::{matches_filter, matches_word_start},
    },
};

/// One term of a filter. Most peers share their words with thousands of others, so each of those is searched once.
struct Search<'a> {
    crawl: &'a Crawl,
    term: &'a str,
    /// The results so far, by reachability and by the index of the agent.
    reachabilities: [Option<bool>; 4],
    agents: Vec<Option<bool>>,
    failures: HashMap<&'a Failure, bool>,
}

impl<'a> Search<'a> {
    fn matches(&mut self, peer: &'a CrawledPeer) -> bool {
        self.matches_reachability(peer.reachability)
            || peer.agent.is_some_and(|agent| self.matches_agent(agent))
            || peer.failure.as_deref().is_some_and(|failure| self.matches_failure(failure))
            || peer.name.as_deref().is_some_and(|name| matches_filter(self.term, name))
            || matches_filter(self.term, peer.base58_id())
    }

    fn matches_reachability(&mut self, reachability: Reachability) -> bool {
        *self.reachabilities[reachability as usize].get_or_insert_with(|| {
            let words = [reachability.label(), reachability.word(), reachability.said()];
            words.iter().any(|word| matches_word_start(self.term, word))
        })
    }

    fn matches_agent(&mut self, agent: u32) -> bool {
        let index = agent as usize;
        if self.agents.len() <= index {
            self.agents.resize(index + 1, None);
        }
        *self.agents[index].get_or_insert_with(|| matches_filter(self.term, self.crawl.agents.get(agent)))
    }

    fn matches_failure(&mut self, failure: &'a Failure) -> bool {
        *self.failures.entry(failure).or_insert_with(|| matches_word_start(self.term, &failure.to_string()))
    }
}

impl Crawl {
    /// Returns, for each of [`Self::peers`], whether `term` occurs in its ID, name, agent, reachability or failure.
    pub fn search(&self, term: &str) -> Vec<bool> {
        let mut search =
            Search { crawl: self, term, reachabilities: [None; 4], agents: Vec::new(), failures: HashMap::default() };
        let mut results: Vec<bool> = self.peers.iter().map(|peer| search.matches(peer)).collect();
        if let Some(index) = self.index_of(&self.local_peer) {
            results[index] |= matches_word_start(term, "this node");
        }
        results
    }
}
