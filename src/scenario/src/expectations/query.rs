//! A PromQL query as an expectation.

use trellis_macros::async_trait;

use crate::{Context, Expectation, Plan, Query, StepResult};

#[async_trait]
impl Expectation for Query {
    fn plan(&self, plan: &mut Plan) {
        plan.require_percent(self, self.percent);
        plan.queries_metrics = true;
    }

    async fn evaluate(&self, context: &Context) -> StepResult {
        let evidence = self.confirm(&context.monitoring).await?;
        context.cluster.journal().passed(self.to_string(), evidence);
        Ok(())
    }
}
