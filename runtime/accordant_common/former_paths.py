"""The modules that have moved. `aliases` keeps their former import paths working."""

# The modules and packages that remain from the time when these were the packages' names.
IN_OLD_PACKAGES = {
    "compiler": "check command diagnostics emit model prove syntax",
    "runtime": (
        "byzantine campaign checking cluster codec contract faults history host kv load membership "
        "network node observer record replay schedule shrink simulator step storage testing types "
        "wire workload"
    ),
}

# From package to package, the modules that have moved: `name`, or `former=present`.
_MOVES = {
    ("accordant.infer", "accordant.inference"): (
        "find declaration lemma rivals=portfolio memory=lemma_cache quorum_facts keys"
    ),
    ("accordant.infer", "accordant.inference.atoms"): (
        "word=atom words=vocabulary quorum_words=quorums records=histories reports=quorum_reports "
        "members facts entailment"
    ),
    ("accordant.infer", "accordant.inference.sampling"): (
        "samples evidence columns table program sizes free_quorums sets"
    ),
    ("accordant.infer", "accordant.inference.search"): (
        "search=loop argument attempts breaks=cti steps=cti_solver explain "
        "guesses=candidates general=generalize looser=strengthen prices=costs instances "
        "origins=provenance proof=induction"
    ),
    ("accordant.infer", "accordant.modelcheck.bmc"): "transition",
    ("accordant.inference.search", "accordant.modelcheck.bmc"): "transition",
    ("accordant.infer", "accordant.inference.printing"): (
        "phrase=formulas plainly=implications meaning=grouping titles=names declare spec_names"
    ),
    ("accordant.inference.numeric", "accordant.prove"): "queries=session",
    ("accordant.explore", "accordant.modelcheck"): (
        "scope replay instance starts=initial_states assumed constants "
        "headroom=cutoff by_hand=interactive walks=random_walks elsewhere=trace_transfer search "
        "beside=background kinds=alternatives"
    ),
    ("accordant.explore", "accordant.modelcheck.bmc"): (
        "sat ground expansion=transition unrolling=symbolic_unrolling"
    ),
    ("accordant.explore", "accordant.model"): "relevant=slicing",
    ("accordant.modelcheck", "accordant.modelcheck.novelty"): "evaluated=search task_order=walks",
    ("accordant.native", "accordant.modelcheck.liveness"): "stalls=probe recoding=probe_graph",
    ("accordant.modelcheck.width", "accordant.modelcheck.novelty"): (
        "best_first=archive facts=views frontier=archive instances schedules=walks slices=sparse"
    ),
    (
        "accordant.modelcheck",
        "accordant.modelcheck",
    ): "width=novelty headroom=cutoff search=portfolio",
    ("accordant.modelcheck", "accordant.model"): "cone_of_influence=slicing",
    ("accordant.conformance", "accordant.model"): "slice=slicing",
    ("accordant.explore", "accordant.modelcheck.explicit"): (
        "every_state=exhaustive visit=breadth_first sweep=reachability shared=parallel sample"
    ),
    ("accordant.explore", "accordant.modelcheck.liveness"): (
        "eventual=eventually possible fairness livelock loops=fair_cycles picks state_graph "
        "steps=labelled survey=instances"
    ),
    ("accordant.explore", "accordant.modelcheck.scenarios"): (
        "scenarios=search scenario_model=model scenario_visit=native stages usage"
    ),
    ("accordant.finite", "accordant.finite"): (
        "speech=active_domain rivals=priority endless=unbounded"
    ),
    ("accordant.prove", "accordant.prove"): (
        "frugal=blocking hollow=vacuity chase=instantiation queries=session"
    ),
    ("accordant.syntax", "accordant.syntax"): "mend=recovery",
    ("accordant", "accordant"): "check=typecheck translation=validation",
    ("accordant.editor", "accordant.editor"): "glance=incremental",
    ("accordant.command", "accordant"): "front=frontend mistakes=errors interrupts limits=frontend",
    ("accordant.command", "accordant.api"): "recall=result_cache",
    ("accordant.command", "accordant.pipeline.proof"): (
        "delays contradictions=delay_conflicts others=alternatives"
    ),
    ("accordant.command", "accordant.pipeline"): (
        "searched=model_search executions=saved_executions overwriting write=spec_file modules "
        "schedules replaying=replay members=constants"
    ),
    ("accordant.command", "accordant.pipeline.proof.stages"): "found=of_spec",
    ("accordant.pipeline", "accordant.pipeline.proof.stages"): "lemmas=of_spec",
    ("accordant.command", "accordant.pytest_plugin"): (
        "fixtures bodies=runners collected=collection"
    ),
    ("accordant.command", "accordant.report.text"): (
        "report=verify instances profile_text=obligations undecided=obligations"
    ),
    ("accordant.command", "accordant.describe"): (
        "report_data=verify trace_places=deviations diary=step_log"
    ),
    ("accordant.api", "accordant.api"): (
        "verify=functions infer=functions explore=functions build=functions validate=functions "
        "simulate=functions check_proof=functions check_trace=functions check_log=functions "
        "result=results verdicts=results replay=results"
    ),
    ("accordant.command", "accordant.report.ci"): (
        "outcomes=verify outcomes_of_runs=runs outcomes_of_torture=torture"
    ),
    ("accordant.command", "accordant.report.html"): (
        "page_file=file verify_page=verify run_pages=runs trace_pages=torture"
    ),
    ("accordant.tell", "accordant.report.text"): "sequence=sequence_diagram",
    ("accordant.tell", "accordant.describe"): "narrate=executions picture=states scenario",
    ("accordant.formats", "accordant.report.ci"): "annotations junit outcome sarif",
    ("accordant.page", "accordant.report.html"): "document executions write",
    ("accordant_runtime", "accordant_runtime.simulation"): (
        "byzantine faults mishaps=fault_injection network observer record "
        "replay shrink simulator transcript virtual=world workload"
    ),
    ("accordant_runtime", "accordant"): "checking=conformance",
    ("accordant_runtime", "accordant.testing"): (
        "campaign playing=model_based testing=state_machine"
    ),
    ("accordant_runtime.simulation", "accordant.testing"): "campaign testing=state_machine",
    ("accordant_runtime.cluster", "accordant.testing"): "torture",
    ("accordant_runtime", "accordant_common"): "texts=text_files processes old_names=aliases",
    ("accordant_runtime.host", "accordant_runtime.raft"): "administration",
    ("accordant_runtime.kv", "accordant_runtime.replicated"): (
        "batch clock disk expirations pace parts=snapshot_files slices submissions waiting"
    ),
    ("accordant_runtime.crew", "accordant_common.workers"): (
        "share=pool bench=processes guest=dask_worker machines=dask_cluster local identity worker"
    ),
    ("accordant.typecheck", "accordant.typecheck.tree"): (
        "checked types terms walk search=find_nodes error_type"
    ),
    ("accordant.typecheck", "accordant.typecheck.names"): (
        "declarations symbols resolve bindings scopes=capture_check imports mentions uses "
        "suggestions nesting unused_names=implicit_names"
    ),
    ("accordant.typecheck", "accordant.typecheck.values"): (
        "expressions access builtins calls extremes generators integers keyword_arguments lists "
        "maps numerals operators patterns sets python_hints first_choice defaults"
    ),
    ("accordant.typecheck", "accordant.typecheck.code"): (
        "handlers statements assignments assignment_targets clears picks loops loop_records "
        "loop_sums skips=skipped_passes routines questions outlines"
    ),
    ("accordant.typecheck", "accordant.typecheck.claims"): (
        "formulas events temporal bounds=extreme_comparisons proofs=liveness_proofs scenarios "
        "objects operations=linearization_points facts"
    ),
    ("accordant.typecheck", "accordant.typecheck.environment"): (
        "links channels clocks time_bounds byzantine arithmetic=thresholds constants settings "
        "groups"
    ),
    ("accordant.typecheck", "accordant.typecheck.rules"): (
        "choices=decide_first exhaustive finiteness active_domain narrowing neighbours in_range "
        "undefined"
    ),
    ("accordant.typecheck", "accordant.typecheck.warnings"): (
        "unused growth long_ranges stalled_timers starvation"
    ),
    ("accordant.lower", "accordant.lower.state"): (
        "storage shapes packing defaults updates histories axioms parameters thresholds membership"
    ),
    ("accordant.lower", "accordant.lower.terms"): (
        "expressions values context data=collections counters division extremes option_contents"
    ),
    ("accordant.lower", "accordant.lower.actions"): (
        "handlers steps assignments effects events obligations sharing limits "
        "skips=unhandled_events"
    ),
    ("accordant.lower", "accordant.lower.environment"): (
        "links sends pending clocks clock_terms time_bounds forgeries"
    ),
    ("accordant.lower", "accordant.lower.claims"): (
        "temporal temporal_symbols marks=linearization_points objects scenarios"
    ),
    ("accordant.emit", "accordant.emit.code"): (
        "roles handlers statements expressions conditions effects routines frame "
        "extents=local_lifetimes copies=copy_avoidance simplify traits"
    ),
    ("accordant.emit", "accordant.emit.data"): (
        "types values lists=durable_lists sets=durable_sets opaque type_table"
    ),
    ("accordant.emit", "accordant.emit.interface"): (
        "prelude driver adapters assumptions constants shared=shared_constants exports open_roles "
        "upgrades proof_header"
    ),
    ("accordant.emit", "accordant.emit.indexing"): "searches indexes index_terms scans scan_advice",
    ("accordant.emit", "accordant.emit.python"): (
        "document=pretty_printer wrap text precedence names lint limits"
    ),
    ("accordant.finite", "accordant.finite.fast"): (
        "compiled normal=normal_form joins candidates probes propagate bounds "
        "counted=counted_quorums indexes rows"
    ),
    ("accordant.finite", "accordant.finite.domains"): (
        "rigid growth integers integer_classes ranges=collections order quorums "
        "listed=listed_quorums relative=set_quorums links settings ticks timed=clock_taint naming "
        "smaller=substructures"
    ),
    ("accordant.finite", "accordant.finite.steps"): (
        "successors stepping initial inputs stored_inputs effects priority obstacles"
    ),
    ("accordant.finite", "accordant.finite.runs"): (
        "live=mutable_state journal incremental triggers sweeps histories"
    ),
    ("accordant.prove", "accordant.prove.encoding"): (
        "relational columns translate collection_encoding collection_laws collection_rewriting "
        "sums sum_lemmas integer_order size_axioms counted=sizes_as_quorums fragment "
        "light_encoding breakage direct_terms triggers"
    ),
    ("accordant.prove", "accordant.prove.solvers"): (
        "prover attempts engines light light_solver direct instantiation blocking ground_model "
        "rules ematching session allocator worker"
    ),
    ("accordant.prove", "accordant.prove.hypotheses"): (
        "selection relevance advice parts without_maps assumed=used_assumptions corollaries"
    ),
    ("accordant.prove", "accordant.prove.quorums"): (
        "facts counting counting_refutations counting_sets"
    ),
    ("accordant.prove", "accordant.prove.lemmas"): "fixpoint houdini on_demand",
    ("accordant.prove", "accordant.prove.effort"): "policy quick_round known_steps stopped_checks",
    ("accordant.inference", "accordant.prove.lemmas"): "declaration",
    ("accordant.inference.printing", "accordant.prove.lemmas"): "spec_names",
    ("accordant.inference.backward", "accordant.inference.backward"): "search=reachability",
    ("accordant.inference.replication", "accordant.inference.replication"): "search=schema_houdini",
    ("accordant.inference.liveness", "accordant.inference.liveness"): "search=proof_search",
    ("accordant.inference.denial", "accordant.inference.denial"): "search=ic3",
    ("accordant.inference.numeric", "accordant.inference.numeric"): "search=invariant_search",
    ("accordant.conformance.logs", "accordant.conformance.logs"): "search=execution_search",
    ("accordant.modelcheck", "accordant.modelcheck.instances"): (
        "scope enumeration needs instance=scenario_carriers initial_states "
        "assumed=assumed_constants constants=random_constants shared_constants cutoff "
        "handler_sizes"
    ),
    ("accordant.modelcheck.scenarios", "accordant.modelcheck.scenarios"): "search=check",
    ("accordant.modelcheck.liveness.new_values", "accordant.modelcheck.liveness.new_values"): (
        "search=lasso_search"
    ),
    ("accordant.modelcheck.liveness.stable", "accordant.modelcheck.liveness.stable"): (
        "search=stall_search"
    ),
    ("accordant.modelcheck.liveness", "accordant.modelcheck.liveness.clocks"): (
        "timed timed_calls timed_inputs coarse_clocks equal_readings new_readings input_limits "
        "lasso_times repetition zone_graphs"
    ),
    ("accordant.model", "accordant.model.formulas"): (
        "forms substitute operations membership pending tags compared_sums"
    ),
    ("accordant.pipeline", "accordant.pipeline"): "so_far=partial_report",
    ("accordant.pipeline", "accordant.pipeline.checks"): (
        "independent_checks certificates interpreted interpreted_traces interpreted_upgrades "
        "validator_run unread_parts"
    ),
    ("accordant.pipeline", "accordant.pipeline.upgrades"): (
        "upgrade_modes=modes upgrade_plan=plan upgrade_records=records upgrade_verdicts=verdicts "
        "earlier_specs mixed_versions stored_state"
    ),
    ("accordant.pipeline", "accordant.pipeline.simulation"): (
        "simulate play maelstrom replay call_times model_search schedules constants timing"
    ),
    ("accordant.pipeline", "accordant.pipeline.files"): (
        "module_source modules overwriting saved_executions spec_file"
    ),
    ("accordant.describe", "accordant.describe.proofs"): (
        "verify failure graph independent_checks infer late_effects liveness_proof open_claims "
        "outline_advice violated_outlines profile"
    ),
    ("accordant.describe.spellings", "accordant.describe.spellings"): "logs=advice",
    ("accordant.describe", "accordant.describe.counterexamples"): (
        "executions states asked calls clocks histories itf links outcomes relevant scenario "
        "stalls task_states variables upgrade"
    ),
    ("accordant.describe", "accordant.describe.runs"): (
        "simulate trace logs torture deviations log_steps maelstrom_steps played_steps step_log"
    ),
    ("accordant.validation", "accordant.validation.python"): (
        "interpreter builtins heap library loops operations paths source nodes"
    ),
    ("accordant.validation", "accordant.validation.indexing"): (
        "searches indexes index_upkeep queries tracked_writes concrete_index"
    ),
    ("accordant.validation", "accordant.validation.differences"): "confirm concrete witness store",
    ("accordant.command", "accordant.command.operating"): (
        "administer=members members_options certs cluster cluster_options indexes node state "
        "torture upgrade"
    ),
    ("accordant_runtime.host", "accordant_runtime.host.network"): (
        "peers peer dialing listening links incoming outgoing services=peer_interfaces disk_checks"
    ),
    ("accordant_runtime.host", "accordant_runtime.host.security"): "tls certificates credentials",
    ("accordant_runtime.host", "accordant_runtime.host.clients"): (
        "calling callers sessions channel client_codec operations requests taken_requests"
    ),
    ("accordant_runtime.host", "accordant_runtime.host.calls"): (
        "service_calls service_groups service_opening seen_states open_calls tasks running_tasks "
        "turns=task_admission passes=loop_shutdown idling=idle_polling submissions large_requests"
    ),
    ("accordant_runtime.host", "accordant_runtime.host.membership"): (
        "members directory joining identity alone=without_cluster anonymous zero=zero_owner"
    ),
    ("accordant_runtime.host", "accordant_runtime.host.timing"): (
        "timers clocks=suspension drift violations=bound_violations"
    ),
    ("accordant_runtime.host", "accordant_runtime.host.monitoring"): (
        "logger state_log statistics health trace"
    ),
    ("accordant_runtime.host", "accordant_runtime.host.upgrades"): (
        "upgrade=data upgrade_history=history upgrade_links=outboxes upgrade_peers=older_peers "
        "service_overrides"
    ),
    ("accordant_runtime.host", "accordant_runtime.host.backups"): "backup copies restores",
    ("accordant_runtime.services", "accordant_runtime.services.sql"): (
        "database transaction outcomes tables table_names field_orders marks=restore_marks "
        "migration records=call_records submission_format submission_table database_urls"
    ),
    ("accordant_runtime.services", "accordant_runtime.services.engines"): (
        "postgresql postgresql_link postgresql_script postgresql_session overlaps sqlite "
        "sqlite_file sqlite_schema fork_guard"
    ),
    ("accordant_runtime.services", "accordant_runtime.services.indexing"): (
        "indexes index_building index_check index_names index_positions index_rows index_upkeep "
        "memory_indexes counted_tree"
    ),
    ("accordant_runtime.services", "accordant_runtime.services.sql_views"): (
        "views view_dialects view_indexes view_queries"
    ),
    ("accordant_runtime.services", "accordant_runtime.services.buckets"): (
        "bucket bucket_snapshots directory s3 object_store objects progress=restore_counter"
    ),
    ("accordant_runtime.services", "accordant_runtime.services"): "lazy=lazy_variables",
    ("accordant_runtime.replicated", "accordant_runtime.replicated.log"): (
        "service machine replica batch clock compaction disk=disk_space expirations loading "
        "members pace slices snapshot_files submissions waiting"
    ),
    ("accordant_runtime.replicated", "accordant_runtime.replicated.user_objects"): (
        "objects object_service leases state=encoding legacy_state shapes source=bytecode reports"
    ),
    ("accordant_runtime.replicated", "accordant_runtime.replicated.divergence"): (
        "audit budget outcomes outside=outside_state replay watch=state_watch"
    ),
    ("accordant_runtime.replicated", "accordant_runtime.replicated.spec_services"): (
        "declared=server declared_client=client declared_commands=commands "
        "declared_machine=service_machine declared_rows=rows declared_snapshots=snapshots"
    ),
    ("examples.batch", "accordant_runtime.mapreduce"): (
        "errors inputs job keys output plan running runs tasks worker"
    ),
    ("examples.sharding", "accordant_runtime.sharded.command"): (
        "arguments commands folder layout lines"
    ),
    ("accordant.command", "accordant_common.command_line"): "streams",
    ("accordant.testing.adapters", "accordant.testing.adapters"): "workload=plan",
    ("accordant.command.operating", "accordant_runtime.cluster.command"): (
        "certs members members_options"
    ),
    ("accordant_runtime.cluster", "accordant_runtime.cluster.faults"): (
        "nemesis disk message_faults proxy steering call_steering steered_calls"
    ),
    ("accordant_runtime.cluster", "accordant_runtime.cluster.processes"): (
        "process launch forking fork_server node_main"
    ),
}
_NEXT = {
    f"{former}.{entry.partition('=')[0]}": f"{present}.{entry.rpartition('=')[2]}"
    for (former, present), entries in _MOVES.items()
    for entry in entries.split()
}


def _present(name: str) -> str:
    """Follow a module that may have moved more than once."""
    while name in _NEXT:
        name = _NEXT[name]
    return name


MOVED = {former: _present(former) for former in _NEXT}
