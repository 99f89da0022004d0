"""What a proof tries next. `options.stages` lists the stages, and `state.run` goes through them."""
