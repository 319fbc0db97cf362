//! Service: answers what other nodes ask about sessions of this one, and what they ask the home.

use std::sync::{Arc, Weak};

use async_trait::async_trait;
use bytes::Bytes;
use txn::{Service, TransportError, TxnError};

use super::message::{Answer, Ask, HomeAsk};
use super::{SERVICE, activities_here, cancel_here, decode, encode, signal_here};
use crate::session::Services;
use crate::session::shared::Stop;

/// The answering side. It does not keep what it answers for alive.
struct Sessions(Weak<Services>);

/// Begins to answer.
pub(super) fn start(services: &Arc<Services>) {
    let sessions = Sessions(Arc::downgrade(services));
    services.planner.node.serve(SERVICE, Arc::new(sessions));
}

#[async_trait]
impl Service for Sessions {
    async fn answer(&self, _: u64, body: Bytes) -> Result<Bytes, TransportError> {
        let services = self.0.upgrade();
        let services = services.ok_or_else(|| TransportError::Unreachable("the node is shutting down".into()))?;
        let failed = |error: TxnError| TransportError::Failed(error.to_string());
        let ask: Ask = decode(&body).map_err(failed)?;
        let answer = answer(&services, ask).await;
        let answer = answer.ok_or_else(|| TransportError::Unreachable("another node is the home".into()))?;
        encode(&answer).map_err(failed)
    }
}

/// `None`: only the home can answer, and this node is none.
async fn answer(services: &Arc<Services>, ask: Ask) -> Option<Answer> {
    Some(match ask {
        Ask::Activities => Answer::Activities(activities_here(services)),
        Ask::Signal {
            session,
            is_final,
            role,
        } => {
            let stop = if is_final { Stop::Terminate } else { Stop::Cancel };
            Answer::Signal(signal_here(services, session, stop, role))
        }
        Ask::Cancel { session, secret } => {
            cancel_here(services, session, &secret);
            Answer::Done
        }
        Ask::Gone(mut sessions) => {
            sessions.retain(|session| !services.registry.has(*session));
            Answer::Gone(sessions)
        }
        Ask::Held(term) => {
            let (holds, asking) = services.registry.advisory.held(term);
            Answer::Held { holds, asking }
        }
        Ask::End(session) => {
            signal_here(services, session, Stop::Terminate, None);
            Answer::Done
        }
        Ask::Deliver(post) => {
            services.notifier.deliver(&post);
            Answer::Done
        }
        Ask::Home(ask) => return answer_as_home(services, ask).await,
    })
}

async fn answer_as_home(services: &Arc<Services>, ask: HomeAsk) -> Option<Answer> {
    let advisory = &services.registry.advisory;
    Some(match ask {
        HomeAsk::Take(hold, waits) => Answer::Taken(advisory.take_as_home(services, &hold, waits).await?),
        HomeAsk::Give(holds) => {
            // A home that has no table yet asks for what is held before it makes one.
            services.planner.node.home_term()?;
            advisory.give_as_home(services, &holds);
            Answer::Done
        }
        HomeAsk::Advisory => Answer::Advisory(advisory.overview_as_home(services).await?),
        HomeAsk::Notify(post) => {
            services.planner.node.home_term()?;
            services.posts.send(services, post).await;
            Answer::Done
        }
    })
}
